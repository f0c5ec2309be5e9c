# The life of a VM on node2, commanded through node1. Each tag is one stage.
- hosts: localhost
  gather_facts: false
  module_defaults:
    group/community.proxmox.proxmox:
      api_host: "{{ lookup('env', 'PROXMOX_HOST') }}"
      api_user: root@pam
      api_token_id: ansible
      api_token_secret: "{{ lookup('env', 'PROXMOX_TOKEN_SECRET') }}"
      validate_certs: false
  tasks:
    - tags: create
      block:
        - community.proxmox.proxmox_template:
            {node: node2, storage: local, content_type: import, src: "{{ image }}", timeout: 600}
        - community.proxmox.proxmox_kvm:
            node: node2
            vmid: 400
            name: ledger
            kvm: false
            memory: 64
            onboot: true
            virtio: {virtio0: "nas:0,import-from=local:import/{{ image | basename }}"}
            net: {net0: "virtio,bridge=vmbr0"}
            tags: [accounting]
            timeout: 600
        - community.proxmox.proxmox_disk:
            {name: ledger, disk: virtio0, size: 1G, state: resized, timeout: 600}
        - community.proxmox.proxmox_kvm: {name: ledger, state: started, timeout: 600}

    - tags: change
      block:
        - community.proxmox.proxmox_kvm:
            {node: node2, vmid: 400, name: ledger, update: true, description: "Books & <more>"}
        - community.proxmox.proxmox_vm_info: {vmid: 400, config: current}
          register: shown
          failed_when: shown.proxmox_vms[0].config.description | trim != "Books & <more>"
        - community.proxmox.proxmox_snap:
            {vmid: 400, snapname: closing, state: "{{ item }}", timeout: 600}
          loop: [present, absent]
        - community.proxmox.proxmox_kvm: {vmid: 400, node: node3, migrate: true, timeout: 900}

    - tags: delete
      community.proxmox.proxmox_kvm: {vmid: 400, state: absent, force: true, timeout: 60}

<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="45" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="Lab-1"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-token-7c7475c2bc78853c">
        <nvpair id="slipway-token-7c7475c2bc78853c-text" name="slipway-token-7c7475c2bc78853c" value="7c7475c2bc78853c:4442c2e3a257f48ed426f80f31f2981248907631e36a89a031ffeb072f52b923:1800622506:node2:new"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-token-d1c3fdfa842415a7">
        <nvpair id="slipway-token-d1c3fdfa842415a7-text" name="slipway-token-d1c3fdfa842415a7" value="d1c3fdfa842415a7:b8df5343472f66d9cec2253314f37445370eafa1fba0db982bb2aee686e8e5d4:1800622506:node3:new"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-signer-node1">
        <nvpair id="slipway-signer-node1-text" name="slipway-signer-node1" value="yes"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-issued-2dce464faa56ea6cec1751d635a5fa7ff96d583e">
        <nvpair id="slipway-issued-2dce464faa56ea6cec1751d635a5fa7ff96d583e-text" name="slipway-issued-2dce464faa56ea6cec1751d635a5fa7ff96d583e" value="node1:1869311044"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-issued-37f2ecf615cede4d76cecbc6483076a84dc2e7da">
        <nvpair id="slipway-issued-37f2ecf615cede4d76cecbc6483076a84dc2e7da-text" name="slipway-issued-37f2ecf615cede4d76cecbc6483076a84dc2e7da" value="node3:1869311045"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-token-ad1001c0e94dbad5">
        <nvpair id="slipway-token-ad1001c0e94dbad5-text" name="slipway-token-ad1001c0e94dbad5" value="ad1001c0e94dbad5:4dddaa555a17b7ed312bc00e9cfa59a67c5cd389e2880e2b61a7f28099c54a9d:1798635845:*:new"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-token-c26249de5d3321f3">
        <nvpair id="slipway-token-c26249de5d3321f3-text" name="slipway-token-c26249de5d3321f3" value="c26249de5d3321f3:d40990a409fba3c82011f2c001fde74344d18f96240b048de62c468580f0e356:1798635845:node3:replace"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-used-7c7475c2bc78853c">
        <nvpair id="slipway-used-7c7475c2bc78853c-text" name="slipway-used-7c7475c2bc78853c" value="node2:5555555555555555555555555555555555555555555555555555555555555555:1798635845:new"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-used-c26249de5d3321f3">
        <nvpair id="slipway-used-c26249de5d3321f3-text" name="slipway-used-c26249de5d3321f3" value="node3:6666666666666666666666666666666666666666666666666666666666666666:1798635845:replace"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-signer-node3">
        <nvpair id="slipway-signer-node3-text" name="slipway-signer-node3" value="yes"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-revoked-6230d763bf72b08368e7eddefa65d64578d5cc22">
        <nvpair id="slipway-revoked-6230d763bf72b08368e7eddefa65d64578d5cc22-text" name="slipway-revoked-6230d763bf72b08368e7eddefa65d64578d5cc22" value="1798031046:1869311045"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-revocations">
        <nvpair id="slipway-revocations-text" name="slipway-revocations" value="-----BEGIN X509 CRL-----|MIHTMHoCAQEwCgYIKoZIzj0EAwIwIjEgMB4GA1UEAwwXTGFiLTEgY2x1c3RlciBh|dXRob3JpdHkXDTI2MTIyMzEyMDQwNloXDTM2MTIyMDEyNTUwNlowJzAlAhRiMNdj|v3Kwg2jn7d76ZdZFeNXMIhcNMjYxMjIzMTMwNDA2WjAKBggqhkjOPQQDAgNJADBG|AiEAm+Ptv+kTOXI/tyKT3+D0u1tt/4XVENbWdPC/9bI/iUICIQDNq43iKRtiOXqv|Iwwo7PPitkJYYWW9V2Aw+7OtIP7Atw==|-----END X509 CRL-----|"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-rotation">
        <nvpair id="slipway-rotation-text" name="slipway-rotation" value="1"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-guest-vm-web__2">
        <nvpair id="slipway-guest-vm-web__2-text" name="slipway-guest-vm-web__2" value="node1:0da90a40a4ebf156203819c2884848aa6405b175b29758176cc33f3e656b3844"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-guest-vm-B_C3_BCro_201__2">
        <nvpair id="slipway-guest-vm-B_C3_BCro_201__2-text" name="slipway-guest-vm-B_C3_BCro_201__2" value="node1:7084d2f4448cb408221dfd22ba15c79b9d0c4b7611154be838f8d9897ed4cf07"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-guest-container-mail__1">
        <nvpair id="slipway-guest-container-mail__1-text" name="slipway-guest-container-mail__1" value="node1:7777777777777777777777777777777777777777777777777777777777777777,95fd247f973187b5dd535010c52d8899ac6d43aac83e75863e64cc2ee91cead8"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-copies-node3">
        <nvpair id="slipway-copies-node3-text" name="slipway-copies-node3" value="yes"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-ssh-node1">
        <nvpair id="slipway-ssh-node1-text" name="slipway-ssh-node1" value="AAAAC3NzaC1lZDI1NTE5AAAAICiR647vrerNdPZ7IxJ7k6nYu8eUhSbUayF25j9azg5f AAAAC3NzaC1lZDI1NTE5AAAAIEIKuUyFu5VY/r0ZMVH+ADiLEzdtk+q94UGEmW4PaB9g"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-replica-vm-web">
        <nvpair id="slipway-replica-vm-web-text" name="slipway-replica-vm-web" value="900:node1,node2,node3"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-replica-container-mail">
        <nvpair id="slipway-replica-container-mail-text" name="slipway-replica-container-mail" value="60:node1,node3"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-replicated-vm-web__node2">
        <nvpair id="slipway-replicated-vm-web__node2-text" name="slipway-replicated-vm-web__node2" value="node1:1790000000:123456789:"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-replicated-vm-web__node3">
        <nvpair id="slipway-replicated-vm-web__node3-text" name="slipway-replicated-vm-web__node3" value="node1:1790000000:5:cannot receive: out of space"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-add-lock">
        <nvpair id="slipway-add-lock-text" name="slipway-add-lock" value="node3:fbec90a5d2faf04b:1798031291"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="node1">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-slipway-group-prod" name="slipway-group-prod" value="300"/>
          <nvpair id="nodes-1-slipway-only-big" name="slipway-only-big" value="20"/>
        </instance_attributes>
      </node>
      <node id="2" uname="node2">
        <instance_attributes id="nodes-2">
          <nvpair id="nodes-2-slipway-group-prod" name="slipway-group-prod" value="200"/>
        </instance_attributes>
      </node>
      <node id="3" uname="node3">
        <instance_attributes id="nodes-3">
          <nvpair id="nodes-3-slipway-only-big" name="slipway-only-big" value="10"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="vm-web" class="ocf" type="VirtualDomain" provider="heartbeat">
        <instance_attributes id="vm-web-instance_attributes">
          <nvpair id="vm-web-instance_attributes-autoset_utilization_cpu" name="autoset_utilization_cpu" value="0"/>
          <nvpair id="vm-web-instance_attributes-autoset_utilization_host_memory" name="autoset_utilization_host_memory" value="0"/>
          <nvpair id="vm-web-instance_attributes-autoset_utilization_hv_memory" name="autoset_utilization_hv_memory" value="0"/>
          <nvpair id="vm-web-instance_attributes-config" name="config" value="/var/lib/slipway/definitions/vm-web.xml"/>
          <nvpair id="vm-web-instance_attributes-hypervisor" name="hypervisor" value="qemu:///system"/>
          <nvpair id="vm-web-instance_attributes-migrate_options" name="migrate_options" value="--p2p --unsafe --copy-storage-all --migrate-disks vda"/>
          <nvpair id="vm-web-instance_attributes-migrateuri" name="migrateuri" value="tcp://%n"/>
          <nvpair id="vm-web-instance_attributes-migration_transport" name="migration_transport" value="tls"/>
          <nvpair id="vm-web-instance_attributes-start_resources" name="start_resources" value="1"/>
        </instance_attributes>
        <meta_attributes id="vm-web-meta_attributes">
          <nvpair id="vm-web-meta_attributes-allow-migrate" name="allow-migrate" value="true"/>
          <nvpair id="vm-web-meta_attributes-failure-timeout" name="failure-timeout" value="10min"/>
          <nvpair id="vm-web-meta_attributes-resource-stickiness" name="resource-stickiness" value="0"/>
        </meta_attributes>
        <operations>
          <op name="migrate_from" timeout="300s" interval="0s" id="vm-web-migrate_from-interval-0s"/>
          <op name="migrate_to" timeout="3600s" interval="0s" id="vm-web-migrate_to-interval-0s"/>
          <op name="monitor" interval="10s" timeout="60s" id="vm-web-monitor-interval-10s"/>
          <op name="start" timeout="300s" interval="0s" id="vm-web-start-interval-0s"/>
          <op name="stop" timeout="300s" interval="0s" id="vm-web-stop-interval-0s"/>
        </operations>
      </primitive>
      <primitive id="container-mail" class="ocf" type="lxc" provider="heartbeat">
        <instance_attributes id="container-mail-instance_attributes">
          <nvpair id="container-mail-instance_attributes-config" name="config" value="/var/lib/slipway/definitions/container-mail.conf"/>
          <nvpair id="container-mail-instance_attributes-container" name="container" value="mail"/>
        </instance_attributes>
        <meta_attributes id="container-mail-meta_attributes">
          <nvpair id="container-mail-meta_attributes-failure-timeout" name="failure-timeout" value="10min"/>
          <nvpair id="container-mail-meta_attributes-resource-stickiness" name="resource-stickiness" value="1000"/>
        </meta_attributes>
        <operations>
          <op name="monitor" interval="20s" timeout="60s" id="container-mail-monitor-interval-20s"/>
          <op name="start" timeout="180s" interval="0s" id="container-mail-start-interval-0s"/>
          <op name="stop" timeout="180s" interval="0s" id="container-mail-stop-interval-0s"/>
        </operations>
      </primitive>
      <primitive id="vm-B_C3_BCro_201" class="ocf" type="VirtualDomain" provider="heartbeat">
        <instance_attributes id="vm-B_C3_BCro_201-instance_attributes">
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-autoset_utilization_cpu" name="autoset_utilization_cpu" value="0"/>
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-autoset_utilization_host_memory" name="autoset_utilization_host_memory" value="0"/>
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-autoset_utilization_hv_memory" name="autoset_utilization_hv_memory" value="0"/>
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-config" name="config" value="/var/lib/slipway/definitions/vm-B_C3_BCro_201.xml"/>
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-hypervisor" name="hypervisor" value="qemu:///system"/>
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-migrate_options" name="migrate_options" value="--p2p --unsafe --tunnelled"/>
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-migration_transport" name="migration_transport" value="tls"/>
          <nvpair id="vm-B_C3_BCro_201-instance_attributes-start_resources" name="start_resources" value="1"/>
        </instance_attributes>
        <meta_attributes id="vm-B_C3_BCro_201-meta_attributes">
          <nvpair id="vm-B_C3_BCro_201-meta_attributes-allow-migrate" name="allow-migrate" value="true"/>
          <nvpair id="vm-B_C3_BCro_201-meta_attributes-failure-timeout" name="failure-timeout" value="10min"/>
          <nvpair id="vm-B_C3_BCro_201-meta_attributes-resource-stickiness" name="resource-stickiness" value="1000"/>
          <nvpair id="vm-B_C3_BCro_201-meta_attributes-target-role" name="target-role" value="Stopped"/>
        </meta_attributes>
        <operations>
          <op name="migrate_from" timeout="300s" interval="0s" id="vm-B_C3_BCro_201-migrate_from-interval-0s"/>
          <op name="migrate_to" timeout="3600s" interval="0s" id="vm-B_C3_BCro_201-migrate_to-interval-0s"/>
          <op name="monitor" interval="10s" timeout="60s" id="vm-B_C3_BCro_201-monitor-interval-10s"/>
          <op name="start" timeout="300s" interval="0s" id="vm-B_C3_BCro_201-start-interval-0s"/>
          <op name="stop" timeout="300s" interval="0s" id="vm-B_C3_BCro_201-stop-interval-0s"/>
        </operations>
      </primitive>
      <primitive id="slipway-address" class="ocf" type="IPaddr2" provider="heartbeat">
        <instance_attributes id="slipway-address-instance_attributes">
          <nvpair id="slipway-address-instance_attributes-cidr_netmask" name="cidr_netmask" value="24"/>
          <nvpair id="slipway-address-instance_attributes-ip" name="ip" value="192.0.2.10"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="10s" id="slipway-address-monitor-interval-10s"/>
          <op name="start" interval="0s" timeout="20s" id="slipway-address-start-interval-0s"/>
          <op name="stop" interval="0s" timeout="20s" id="slipway-address-stop-interval-0s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="vm-web-group" rsc="vm-web">
        <rule id="vm-web-group-rule" boolean-op="and" score-attribute="slipway-group-prod">
          <expression id="vm-web-group-rule-expr" attribute="slipway-group-prod" operation="defined"/>
        </rule>
      </rsc_location>
      <rsc_location id="container-mail-group" rsc="container-mail">
        <rule id="container-mail-group-rule" boolean-op="and" score-attribute="slipway-only-big">
          <expression id="container-mail-group-rule-expr" attribute="slipway-only-big" operation="defined"/>
        </rule>
      </rsc_location>
      <rsc_location id="container-mail-only" rsc="container-mail">
        <rule id="container-mail-only-rule" boolean-op="and" score="-INFINITY">
          <expression id="container-mail-only-rule-expr" attribute="slipway-only-big" operation="not_defined"/>
        </rule>
      </rsc_location>
    </constraints>
  </configuration>
  <status/>
</cib>

<domainCapabilities>
  <!-- Recorded with `virsh domcapabilities` (libvirt 11.3.0, QEMU 10.0.13) in a KVM guest on an
       AMD EPYC, whose nested KVM offers few features. Reduced to the host's CPU model. -->
  <domain>kvm</domain>
  <arch>x86_64</arch>
  <cpu>
    <mode name='host-model' supported='yes'>
      <model fallback='forbid'>EPYC-IBPB</model>
      <vendor>AMD</vendor>
      <maxphysaddr mode='passthrough' limit='48'/>
      <feature policy='require' name='x2apic'/>
      <feature policy='require' name='tsc-deadline'/>
      <feature policy='require' name='hypervisor'/>
      <feature policy='require' name='tsc_adjust'/>
      <feature policy='require' name='arch-capabilities'/>
      <feature policy='require' name='cmp_legacy'/>
      <feature policy='require' name='overflow-recov'/>
      <feature policy='require' name='succor'/>
      <feature policy='require' name='invtsc'/>
      <feature policy='require' name='clzero'/>
      <feature policy='require' name='xsaveerptr'/>
      <feature policy='require' name='virt-ssbd'/>
      <feature policy='require' name='lfence-always-serializing'/>
      <feature policy='require' name='ibpb-brtype'/>
      <feature policy='require' name='rdctl-no'/>
      <feature policy='require' name='skip-l1dfl-vmentry'/>
      <feature policy='require' name='mds-no'/>
      <feature policy='require' name='pschange-mc-no'/>
      <feature policy='require' name='gds-no'/>
      <feature policy='require' name='rfds-no'/>
      <feature policy='disable' name='pni'/>
      <feature policy='disable' name='pclmuldq'/>
      <feature policy='disable' name='ssse3'/>
      <feature policy='disable' name='fma'/>
      <feature policy='disable' name='sse4.1'/>
      <feature policy='disable' name='sse4.2'/>
      <feature policy='disable' name='movbe'/>
      <feature policy='disable' name='popcnt'/>
      <feature policy='disable' name='aes'/>
      <feature policy='disable' name='xsave'/>
      <feature policy='disable' name='avx'/>
      <feature policy='disable' name='f16c'/>
      <feature policy='disable' name='rdrand'/>
      <feature policy='disable' name='vme'/>
      <feature policy='disable' name='fsgsbase'/>
      <feature policy='disable' name='bmi1'/>
      <feature policy='disable' name='avx2'/>
      <feature policy='disable' name='smep'/>
      <feature policy='disable' name='bmi2'/>
      <feature policy='disable' name='rdseed'/>
      <feature policy='disable' name='adx'/>
      <feature policy='disable' name='smap'/>
      <feature policy='disable' name='sha-ni'/>
      <feature policy='disable' name='xsaveopt'/>
      <feature policy='disable' name='xsavec'/>
      <feature policy='disable' name='xgetbv1'/>
      <feature policy='disable' name='svm'/>
      <feature policy='disable' name='abm'/>
      <feature policy='disable' name='sse4a'/>
      <feature policy='disable' name='pdpe1gb'/>
      <feature policy='disable' name='rdtscp'/>
      <feature policy='disable' name='monitor'/>
    </mode>
  </cpu>
</domainCapabilities>

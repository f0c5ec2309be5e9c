<domainCapabilities>
  <!-- Not recorded on hardware. `virsh cpu-baseline` (libvirt 11.3.0) computed this from the model
       EPYC-Milan of libvirt's CPU map; the surrounding elements were added. -->
  <domain>kvm</domain>
  <arch>x86_64</arch>
  <cpu>
    <mode name='host-model' supported='yes'>
      <model fallback='forbid'>EPYC-Milan</model>
      <vendor>AMD</vendor>
    </mode>
  </cpu>
</domainCapabilities>

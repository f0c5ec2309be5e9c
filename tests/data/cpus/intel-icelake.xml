<domainCapabilities>
  <!-- Not recorded on hardware. `virsh cpu-baseline` (libvirt 11.3.0) computed this from the model
       Icelake-Server-noTSX of libvirt's CPU map; the surrounding elements were added. -->
  <domain>kvm</domain>
  <arch>x86_64</arch>
  <cpu>
    <mode name='host-model' supported='yes'>
      <model fallback='allow'>Icelake-Server</model>
      <vendor>Intel</vendor>
      <feature policy='disable' name='hle'/>
      <feature policy='disable' name='rtm'/>
      <feature policy='disable' name='intel-pt'/>
      <feature policy='disable' name='mpx'/>
    </mode>
  </cpu>
</domainCapabilities>

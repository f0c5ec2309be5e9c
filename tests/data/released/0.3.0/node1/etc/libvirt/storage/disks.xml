<!--
WARNING: THIS IS AN AUTO-GENERATED FILE. CHANGES TO IT ARE LIKELY TO BE
OVERWRITTEN AND LOST. Changes to this xml configuration should be made using:
  virsh pool-edit disks
or other application using the libvirt API.
-->

<pool type='dir'>
  <name>disks</name>
  <uuid>e01b415d-24bc-583f-aa19-093be7db778f</uuid>
  <capacity unit='bytes'>0</capacity>
  <allocation unit='bytes'>0</allocation>
  <available unit='bytes'>0</available>
  <source>
  </source>
  <target>
    <path>/srv/disks</path>
  </target>
</pool>

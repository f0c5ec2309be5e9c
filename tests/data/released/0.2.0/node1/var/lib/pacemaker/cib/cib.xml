<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="15" num_updates="0" admin_epoch="0" cib-last-written="Sat Dec 26 10:06:02 2026">
  <configuration>
    <crm_config>
      <cluster_property_set id="slipway-alerts-settings">
        <nvpair id="slipway-alerts-settings-text" name="slipway-alerts-settings" value="gAAAAABrL5GJ4N7ecGR8FcJljiDdf7_a5lhtluCEwNRBan6BX2cP3_o9A8tgOwTXT-tnmtKLqgNrZtVMVjIiRhsJn7Xvl3g2ENyQYfY2XaH_s86NNkwnRZ4iv8EAizwbAyNy98LsA90gI69mr59wu3nQO8jWJBESu4xwFaKNsHAl96IHwGSpvs09W-n44mHNK5WX6u0pMQbveRYH_Sh-mTWbalJAgcsIgbh1ioFcHKM0foJBhmOVRY6UFhVVGwnlYO8J-Mo3U6FK3bhRhuMOqae6_AMqWs2Nf15odgCQY-ONNSpQ9EeJk3rhCbKS_H4sl3JSpORwBC-hBND76kMjI3uI64hQ8f7iRSw-FWncOSz9cSicD7Ijq2qskZcqHmVGFBuEZ9MiYhdIYRB66oJQd85EQMUahJ3CTr2SlOqDzeoMg-8b3iXVTOSAylgd-40m6gjgTCF3qH-qLIaVhuL5yshSGHdWqSbHsnjckrJuEDrylMxvjr7Hwjw="/>
      </cluster_property_set>
      <cluster_property_set id="slipway-alerts-known">
        <nvpair id="slipway-alerts-known-text" name="slipway-alerts-known" value="{&quot;node1/disk/sda&quot;:{&quot;level&quot;:&quot;danger&quot;,&quot;what&quot;:&quot;sda is failing&quot;,&quot;node&quot;:&quot;node1&quot;,&quot;since&quot;:1790000000.0,&quot;told&quot;:1790000040.0}}"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-alerts-silences">
        <nvpair id="slipway-alerts-silences-text" name="slipway-alerts-silences" value="{&quot;node2&quot;: 1790014400.0}"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-upgrade">
        <nvpair id="slipway-upgrade-text" name="slipway-upgrade" value="{&quot;release&quot;:&quot;0.2.0-1a2b3c&quot;,&quot;source&quot;:&quot;http://192.0.2.1/repository/0.2.0-1a2b3c&quot;,&quot;order&quot;:[&quot;node2&quot;,&quot;node1&quot;],&quot;accepted&quot;:[&quot;space&quot;],&quot;pause&quot;:true,&quot;begun&quot;:1790000000}"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-upgrade-node2">
        <nvpair id="slipway-upgrade-node2-text" name="slipway-upgrade-node2" value="{&quot;step&quot;:&quot;failed&quot;,&quot;time&quot;:1790000500,&quot;why&quot;:&quot;not ready&quot;}"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-maintenance-node2">
        <nvpair id="slipway-maintenance-node2-text" name="slipway-maintenance-node2" value="emptying:1790000000:stay:vm web: no node can take it"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-leaving-node3">
        <nvpair id="slipway-leaving-node3-text" name="slipway-leaving-node3" value="1790000200"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-moved-vm-web">
        <nvpair id="slipway-moved-vm-web-text" name="slipway-moved-vm-web" value="node2"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-rule-vm-db">
        <nvpair id="slipway-rule-vm-db-text" name="slipway-rule-vm-db" value="stop"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-schedule-nightly">
        <nvpair id="slipway-schedule-nightly-text" name="slipway-schedule-nightly" value="7|nas|web,mail|Sat 03:00"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-replica-vm-web">
        <nvpair id="slipway-replica-vm-web-text" name="slipway-replica-vm-web" value="900:node1,node2"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-replicated-vm-web__node2">
        <nvpair id="slipway-replicated-vm-web__node2-text" name="slipway-replicated-vm-web__node2" value="node1:1790000000:4096:"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-disks-vm-web">
        <nvpair id="slipway-disks-vm-web-text" name="slipway-disks-vm-web" value="node1:rpool/data/web-a,rpool/data/web-b"/>
      </cluster_property_set>
      <cluster_property_set id="slipway-ahead-vm-web__node2">
        <nvpair id="slipway-ahead-vm-web__node2-text" name="slipway-ahead-vm-web__node2" value="1790000900:1790000000:rpool/data/web-a-returned"/>
      </cluster_property_set>
    </crm_config>
    <nodes/>
    <resources/>
    <constraints/>
  </configuration>
</cib>

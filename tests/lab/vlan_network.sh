#!/bin/sh
# Tests a VLAN guest network with packets, on a bridge of the kind $1: plain, aware or ovs.
# The namespace `wire` is the switch; it has the address 10.25.0.N in VLAN N, and 10.25.0.2 untagged.
set -eux
kind=$1

clean_up() {
    ip netns delete tenant || true
    ip netns delete wire || true
    ip link delete trunk0 || ovs-vsctl del-br trunk0
}
reaches() { ip netns exec tenant ping -c 1 -w "${2:-20}" "$1" >/dev/null; }
is_cut_off() { ! reaches "$1" 3; }
trap clean_up EXIT

ip netns add wire
ip netns add tenant
ip link add cable up type veth peer name eth0 netns wire
case $kind in
plain) ip link add trunk0 type bridge ;;
aware) ip link add trunk0 type bridge vlan_filtering 1 ;;
ovs) ovs-vsctl add-br trunk0 -- add-port trunk0 cable ;;
esac
[ "$kind" = ovs ] || ip link set cable master trunk0
[ "$kind" != aware ] || bridge vlan add dev cable vid 2-4094
ip link set trunk0 up
ip address add 10.25.0.1/24 dev trunk0
ip netns exec wire sysctl -q net.ipv4.conf.all.arp_ignore=1
ip -n wire link set eth0 up
ip -n wire address add 10.25.0.2/24 dev eth0
for id in 20 30; do
    ip -n wire link add link eth0 name "v$id" up type vlan id "$id"
    ip -n wire address add "10.25.0.$id/32" dev "v$id"
    ip -n wire route add 10.25.0.100 dev "v$id" table "$id"
    ip -n wire rule add from "10.25.0.$id" table "$id"
done
ip netns exec wire sysctl -q net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.v20.rp_filter=0 \
    net.ipv4.conf.v30.rp_filter=0

slipway network create dmz --vlan 20 --bridge trunk0
ip link add tenant0 up master dmz type veth peer name eth0 netns tenant
ip -n tenant link set eth0 up
ip -n tenant address add 10.25.0.100/24 dev eth0
reaches 10.25.0.20
ip netns exec tenant ping -c 1 -w 20 -M "do" -s 1472 10.25.0.20 >/dev/null
is_cut_off 10.25.0.30
is_cut_off 10.25.0.2
is_cut_off 10.25.0.1
# The switch still finds the node at its bridge, and not at the network's interfaces.
ip netns exec wire ping -c 1 -w 20 10.25.0.1 >/dev/null

slipway network set dmz --vlan 30
reaches 10.25.0.30
is_cut_off 10.25.0.20

# A bridge that NetworkManager restarts loses this port. The lock holds the reconciler back.
exec 9>/run/slipway/networks.lock
flock 9
port=$(ip -oneline link show type veth | grep -o ' sn_[0-9a-f]*p@' | tr -d ' @')
if [ "$kind" = ovs ]; then ovs-vsctl del-port "$port"; else ip link set "$port" nomaster; fi
is_cut_off 10.25.0.30
exec 9>&-
slipway network apply
reaches 10.25.0.30

ip link delete tenant0
slipway network delete dmz
[ -z "$(ip link show | grep -E ' (dmz|sn_)' || true)" ]
[ "$kind" != ovs ] || [ "$(ovs-vsctl list-ports trunk0)" = cable ]

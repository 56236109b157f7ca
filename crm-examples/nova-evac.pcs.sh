#!/bin/sh
# The pcs equivalent of nova-evac.crm, which explains the settings. The commands edit a copy of the
# CIB, which is verified and then pushed as a whole. For pcs 0.11 and 0.12.
set -eu
cib=${1:-nova-evac.xml}
pcs cluster cib "$cib"

# stonith-action=off: a fenced compute host stays off until its instances have moved.
pcs -f "$cib" property set stonith-enabled=true stonith-action=off stonith-timeout=60s concurrent-fencing=true load-threshold=0%

# Fence devices: one for each machine. A fenced controller is rebooted.
# password_script is an executable that prints the BMC's password, not a file that contains it.
# pcmk_off_retries: a BMC that is busy for a few seconds does not fail the fencing.
# on-fail, resource-stickiness: a device is not restarted while its BMC is unreachable.
for host in ctl1 ctl2 ctl3 compute-1 compute-2 compute-3; do
    reboot=
    case $host in ctl*) reboot=pcmk_off_action=reboot;; esac
    pcs -f "$cib" stonith create "ipmi-$host" fence_ipmilan ip="ipmi-$host.example.org" username=fence \
        password_script=/etc/nova-evac/ipmi-password lanplus=1 pcmk_off_retries=20 pcmk_host_list="$host" $reboot \
        op start interval=0 timeout=20s on-fail=ignore op monitor interval=60s timeout=20s on-fail=ignore \
        meta resource-stickiness=1
done

# The hook records a host once its power is confirmed to be off.
# pcmk_action_limit: by default, Pacemaker calls it for one host at a time.
pcs -f "$cib" stonith create fence-nova fence_nova_evac auth_url=https://keystone.example.org:5000/v3 username=nova-evac \
    password_file=/etc/nova-evac/password tenant_name=service \
    pcmk_host_check=static-list pcmk_host_map="compute-1:compute-1;compute-2:compute-2;compute-3:compute-3" \
    pcmk_action_limit=-1 op monitor interval=60s timeout=20s \
    meta resource-stickiness=1

# The compute hosts. Do not set reconnect_interval. With more than four controllers, raise
# failure-timeout to 30 s for each: otherwise a host that dies with its controller may never be fenced.
n=101
for host in compute-1 compute-2 compute-3; do
    pcs -f "$cib" resource create "$host" ocf:pacemaker:remote server="192.0.2.$n" \
        op monitor interval=3s timeout=10s op start timeout=20s \
        meta failure-timeout=120s resource-stickiness=1 --force
    n=$((n + 1))
done

# Keeps healthy hosts powered on in a network failure. Pacemaker's history then shows fencings that
# cut no power, so no other tool may act on them.
pcs -f "$cib" stonith create fence-patience fence_nova_patience \
    pcmk_host_check=static-list pcmk_host_list="compute-1 compute-2 compute-3" silence_timeout=50 \
    pcmk_action_limit=-1 pcmk_off_retries=1 pcmk_off_timeout=80s op monitor interval=60s timeout=20s \
    meta resource-stickiness=1

# fence-patience is alone in level 1, and fails for a host that must lose its power. Both devices of
# level 2 must then succeed, in this order.
for host in ctl1 ctl2 ctl3; do
    pcs -f "$cib" stonith level add 1 "$host" "ipmi-$host" --force
done
for host in compute-1 compute-2 compute-3; do
    pcs -f "$cib" stonith level add 1 "$host" fence-patience --force
    pcs -f "$cib" stonith level add 2 "$host" "ipmi-$host" fence-nova --force
done

# The virtual IP address of the APIs. Without resource-stickiness, it moves while hosts are silent.
pcs -f "$cib" resource create api-address ocf:heartbeat:IPaddr2 ip=192.0.2.200 cidr_netmask=24 \
    op monitor interval=10s timeout=20s meta resource-stickiness=1

# The supervisors run on controllers only, and are not probed elsewhere.
# By default, an instance whose disk may be local waits for its host. nova-evac.crm explains the
# choice of local_disks.
pcs -f "$cib" resource create nova-evacuate ocf:openstack:nova-evacuate auth_url=https://keystone.example.org:5000/v3 \
    username=nova-evac password_file=/etc/nova-evac/password tenant_name=service \
    transport_url_file=/etc/nova/nova.conf \
    op start timeout=20s op stop timeout=20s op monitor interval=10s timeout=20s
# clone-max is the number of controllers: raise it when you add one.
pcs -f "$cib" resource clone nova-evacuate meta interleave=true clone-max=3
case $(pcs --version) in
0.9.* | 0.10.* | 0.11.*) set -- '#kind' ne cluster ;;   # these versions need a rule as separate arguments
*)                       set -- '#kind ne cluster' ;;   # later versions deprecate that form
esac
for rsc in nova-evacuate-clone api-address; do
    pcs -f "$cib" constraint location "$rsc" rule resource-discovery=never score=-INFINITY "$@"
done
pcs -f "$cib" constraint order api-address then nova-evacuate-clone kind=Optional

# Notifies the supervisors immediately of node and fencing events. Without it they poll every
# second.
pcs -f "$cib" alert create id=nova-evac-alert path=/usr/sbin/nova-evac

crm_verify --xml-file "$cib" --verbose
pcs cluster cib-push "$cib"

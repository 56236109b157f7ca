#!/bin/bash
# bmc.sh NODE start - give a node OpenIPMI's simulator as a BMC, for emulate.sh --kcs. It listens at 8000 plus the last
# number of the node's address: for fence_ipmilan by UDP, with the login of ipmi.py, and for kcs.py by TCP.
# bmc.sh NODE get power | set power 0|1 - the simulator's own calls.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
node=${1:?usage: bmc.sh NODE start}
need "$node"
d=$DIR/nodes/$node/openipmi
in_hub=(nsenter --net="/run/netns/$HUB")

start() {
    local address port now
    address=$(node_ip "$node")
    port=$((8000 + ${address##*.}))
    mkdir "$d" || exit
    echo $port >"$d/port"
    cat >"$d/lan.conf" <<END
name "$node"
set_working_mc 0x20
startlan 1
    addr $BMC_IP $port
    priv_limit admin
    allowed_auths_admin md5
    guid $(md5sum <<<"$node" | cut -c1-32)
endlan
serial 15 127.0.0.1 $port codec VM
chassis_control "$LABDIR/kernel/bmc.sh $node"
user 2 true "fence" "secret" admin 32 md5
END
    cat >"$d/commands" <<END
mc_setbmc 0x20
mc_add 0x20 1 no-device-sdrs 1 1 0 0x9f 0 0
sel_enable 0x20 512 0x0a
mc_enable 0x20
END
    detached "$d.log" "${in_hub[@]}" ipmi_sim --nostdio --nopersist -c "$d/lan.conf" -f "$d/commands" -s "$d"
    # Firmware would set the clock. Until then the log's entries have no age.
    now=$EPOCHSECONDS
    IPMI_PASSWORD=secret wait_for 60 "${in_hub[@]}" ipmitool -I lanplus -C 3 -H "$BMC_IP" -p $port -U fence -E \
        raw 0x0a 0x49 $((now & 255)) $((now >> 8 & 255)) $((now >> 16 & 255)) $((now >> 24)) >>"$d.log" 2>&1 ||
        { tail "$d.log" >&2; die "the simulator of $node does not answer"; }
}

# A node is not off before its guests are. So it keeps its former state until a switch has ended.
power() { cat "$d/before" 2>/dev/null || if node_dead "$node"; then echo 0; else echo 1; fi; }

# The fake BMC switches, so that one log has all power cuts. The simulator answers nobody while it waits for us.
switch() {  # on|off
    local before
    before=$(power)
    echo "$before" >"$d/before"
    (
        close_fds
        exec 3<>"/dev/tcp/$BMC_IP/$BMC_PORT" && echo "$1 $node" >&3 && cat <&3
        rm -f "$d/before"
    ) >>"$d.log" 2>&1 &
}

case ${*:2} in
start)         start;;
"get power")   echo "power:$(power)";;
"set power 0") switch off;;
"set power 1") switch on;;
*)             die "the chassis cannot do this: ${*:2}";;
esac

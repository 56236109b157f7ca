#!/bin/bash
# pdu.sh NODE a|b -g|-n|-s OID [TYPE VALUE] - the outlet 7 of one of two APC PDUs, for snmpd's directive "pass".
# NODE has a power supply on each, and is off only while both are.
node=$1 state=/run/outlet-$2 oid=$4
outlets=.1.3.6.1.4.1.318.1.1.4.4.2.1 on=1 off=2
switch() { exec 3<>/dev/tcp/bmc/6230; echo "$1 outlet-$node" >&3; read -r _ <&3; }
case $3:$oid in
"-g:$outlets.3.7") printf '%s\ninteger\n%s\n' "$oid" "$(cat "$state" 2>/dev/null || echo $on)";;
"-n:$outlets.4") printf '%s\nstring\n%s\n' "$oid.7" "$node";;
"-s:$outlets.3.7")
    echo "$6" >"$state"
    if [ "$6" = $on ]; then switch on; elif [ "$(cat /run/outlet-[ab])" = "$off"$'\n'"$off" ]; then switch off; fi;;
esac

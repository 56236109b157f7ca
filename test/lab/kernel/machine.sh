#!/bin/bash
# machine.sh NODE - an emulated machine from power-on to power-off: firmware, then QEMU, and both again after a
# reset. It is pid 1 of a pid namespace, so killing it cuts the power. QEMU's events go to qemu.log.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
node=$1 firmware_seconds=15
cd "$DIR/nodes/$node" || exit

# /proc has the pids of the outside.
read -r pid _ </proc/self/stat
pid_save pid "$pid"
# As in node-init: a machine that waits for a CPU would miss its watchdog.
{ renice -n -10 $$ && echo -10 >/proc/self/autogroup; } >/dev/null 2>&1

linux=(console=ttyS0 quiet crashkernel=192M "lab_address=$(node_ip "$node")/24" ipv6.disable_ipv6=1)
# The first two save time. The others keep the kernel from distrusting the clocks of a busy emulator.
linux+=(mitigations=off cryptomgr.notests no_timer_check tsc=reliable)
qemu=(
    -accel tcg -cpu "qemu64,+rdrand" -m 1024 -nodefaults -display none -no-reboot -qmp stdio
    -kernel kernel/vmlinuz -initrd kernel/initrd -append "${linux[*]}"
    -drive "file=disk.qcow2,if=virtio" -drive "file=files.tar,format=raw,if=virtio"
    -netdev "tap,id=cable,ifname=$(port "$node"),script=no,downscript=no"
    -device "virtio-net-pci,netdev=cable,mac=$(mac "$node"),romfile="
    -device i6300esb -action watchdog=reset
    -chardev "file,id=kernel,path=kernel.log,append=on" -serial chardev:kernel
    -device virtio-serial
    -chardev "file,id=journal,path=journal.log,append=on" -device "virtconsole,chardev=journal"
    -chardev "socket,id=agent,path=agent,server=on,wait=off" -device "virtserialport,chardev=agent,nr=1"
)
[ ! -d openipmi ] || qemu+=(
    -chardev "socket,id=kcs,path=kcs,server=on,wait=off"
    -device "ipmi-bmc-extern,id=bmc,chardev=kcs" -device "isa-ipmi-kcs,bmc=bmc,irq=0"
)
# QEMU reports events after a greeting, and only while its input is open.
exec {monitor}<> <(:)
while :; do
    [ ! -e qemu.log ] || sleep "$(cat firmware 2>/dev/null || echo $firmware_seconds)"
    [ ! -d openipmi ] || "$LABDIR/kernel/kcs.py" kcs "$(cat openipmi/port)" &
    echo '{"execute": "qmp_capabilities"}' >&"$monitor"
    events=$(qemu-system-x86_64 "${qemu[@]}" <&"$monitor" | tee -a qemu.log)
    cloud_power off "$node"
    [[ $events = *'"guest-reset"'* ]] || exit
    cloud_power on "$node"
done

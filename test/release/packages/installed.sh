#!/bin/bash
# installed.sh DIRECTORY: in a Debian root, install the packages of the directory, use what they
# brought, and remove them. The packages' test runs it by test/lab/lanes/in.sh --scratch.
set -euo pipefail
packages=$1
tmp=$(mktemp -d)
pids=()
trap 'for p in "${pids[@]}"; do kill "$p" 2>/dev/null || :; done' EXIT
fail() { echo "FAILED: $*" >&2; exit 1; }
has() { grep -q -e "$1" <<<"$2" || fail "no $1 in: $2"; }
wait_for() {  # wait_for SECONDS WHAT COMMAND...
    local end=$((SECONDS+$1)) what=$2; shift 2
    until "$@"; do [ $SECONDS -lt $end ] || fail "waited too long for $what"; sleep 0.1; done
}
install() { apt-get -qq install -y --no-install-recommends "$@" >"$tmp/apt" 2>&1; }

echo "== a controller that is a compute host, too"
set -- "$packages"/*.deb logrotate systemd sosreport xz-utils
install "$@" || { apt-get -qq update; install "$@"; } || { cat "$tmp/apt"; fail "installing $*"; }
[ "$(dpkg-query -W -f '${db:Status-Abbrev}\n' 'nova-evac*' | sort -u)" = "ii " ] || fail "$(dpkg -l 'nova-evac*')"
dpkg --verify nova-evac nova-evac-common nova-evac-compute nova-evac-compat

echo "== the program, and the agents by their names"
has '^nova-evac .*(commit .*, 20' "$(nova-evac version)"
has 'fence_nova_evac' "$(fence_nova_evac -o metadata)"
has 'fence_nova_patience' "$(fence_nova_patience -o metadata)"
has 'fence_nova_rejoin' "$(fence_nova_rejoin -o metadata)"
# Pacemaker's own tools find and read them; they need no cluster for that.
has '^nova-evacuate$' "$(crm_resource --list-agents ocf:openstack)"
has '<version>1.1' "$(crm_resource --show-metadata ocf:openstack:nova-evacuate)"
has 'nova-evac-gate' "$(crm_resource --show-metadata ocf:openstack:nova-evac-gate)"
has 'fence_nova_evac' "$(stonith_admin --list-installed)"
has 'on_wait' "$(stonith_admin --metadata --agent fence_nova_evac)"

echo "== the names of before, whatever other packages bring"
mkdir -p "$tmp/before/DEBIAN" "$tmp/before/usr/sbin"
printf 'Package: before\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: has a fence_compute\n' >"$tmp/before/DEBIAN/control"
printf '#!/bin/sh\necho before\n' >"$tmp/before/usr/sbin/fence_compute"; chmod 755 "$tmp/before/usr/sbin/fence_compute"
dpkg-deb --build "$tmp/before" "$tmp/before.deb" >/dev/null && dpkg --install "$tmp/before.deb" >/dev/null
has 'automatic="1"' "$(fence_compute -o metadata)"
has 'NovaEvacuate' "$(crm_resource --show-metadata ocf:openstack:NovaEvacuate)"
dpkg --purge nova-evac-compat >/dev/null
[ "$(fence_compute)" = before ] || fail "the fence_compute of before is not back"

echo "== a host dies, and is evacuated by what is installed"
/src/bin/novasim --listen 127.0.0.1:0 --hosts compute-1,compute-2,compute-3 --instances compute-1=6 \
    --rebuild-time 200ms --ready-file "$tmp/url" >"$tmp/novasim" 2>&1 & pids+=($!)
wait_for 30 "the simulated cloud" test -s "$tmp/url"
url=$(cat "$tmp/url") address=${url#http://}
exec 3<>"/dev/tcp/${address%:*}/${address#*:}"
printf 'POST /control/hosts/compute-1 HTTP/1.0\r\nContent-Length: 15\r\n\r\n{"power":"off"}' >&3
has ' 200 ' "$(cat <&3)"
(umask 077; echo secret >/etc/nova-evac/password)
cloud=(records="$tmp/records" auth_url="$url/v3" username=admin password_file=/etc/nova-evac/password tenant_name=admin)
for p in "${cloud[@]}"; do export "OCF_RESKEY_$p"; done
export OCF_RESKEY_CRM_meta_on_node=ctl1
agent() { /usr/lib/ocf/resource.d/openstack/nova-evacuate "$@"; }
agent start
printf '%s\n' action=off plug=compute-1 "${cloud[@]}" | fence_nova_evac
evacuated() { nova-evac status --records "$tmp/records" | grep -q 'compute-1 .*evacuated'; }
wait_for 120 "compute-1 to be evacuated" evacuated

echo "== its log is rotated, and its level changed"
logrotate --force /etc/logrotate.d/nova-evac
[ -e /var/log/nova-evac.log.1 ] || fail "logrotate did not rotate: $(ls /var/log)"
OCF_RESKEY_verbose=1 agent reload-agent
wait_for 60 "the new log" grep -q 'level is debug' /var/log/nova-evac.log
agent stop
grep -q 'has stopped' /var/log/nova-evac.log || fail "the new log has not all"
! grep -q secret /var/log/nova-evac.log* "$tmp/records" || fail "the password was written"

echo "== sos and supportconfig collect what is needed, and no password"
sos report --batch --only-plugins nova_evac --tmp-dir "$tmp" >"$tmp/sos" 2>&1 || { cat "$tmp/sos"; fail "sos"; }
mkdir "$tmp/report"
tar -xf "$tmp"/sosreport-*.tar.xz -C "$tmp/report"
bash /src/cmd/nova-evac/packaging/supportconfig >"$tmp/report/supportconfig"
for part in '^nova-evac .*commit' 'supervisor of ctl1 has stopped' 'query the CIB: cannot access the records'; do
    [ "$(grep -rlE -e "$part" "$tmp/report" | wc -l)" -ge 2 ] || fail "not in both: $part: $(find "$tmp/report" -type f)"
done
! grep -r -w secret "$tmp/report" || fail "a password is collected"

echo "== bash completes"
completions() (
    . /usr/share/bash-completion/completions/nova-evac
    COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)) COMPREPLY=()
    _nova_evac
    echo "${COMPREPLY[@]}"
)
[ "$(completions nova-evac st)" = status ] || fail "completions: $(completions nova-evac st)"
[ "$(completions nova-evac status --out)" = --output ] || fail "completions: $(completions nova-evac status --out)"

echo "== systemd has the gate before nova-compute"
printf '[Service]\nExecStart=/bin/true\n' >/etc/systemd/system/nova-compute.service
systemd-analyze verify nova-compute.service 2>"$tmp/verify" || { cat "$tmp/verify"; fail "systemd does not take the drop-in"; }
! grep -q nova-evac "$tmp/verify" || fail "$(cat "$tmp/verify")"

echo "== the instance monitor is enabled once, and then left to the operator"
monitor=nova-evac-instance-monitor.service stamp=/var/lib/nova-evac/monitor-was-enabled
expect_monitor() { [ "$(systemctl is-enabled $monitor)" = "$1" ] || fail "$2, $monitor is not $1"; }
install_compute() { dpkg --install "$packages"/nova-evac-compute_*.deb >/dev/null; }
expect_monitor enabled "after the installation"
systemd-analyze verify --man=no $monitor >"$tmp/verify" 2>&1 || fail "$(cat "$tmp/verify")"
! grep -q $monitor "$tmp/verify" || fail "$(cat "$tmp/verify")"
install_compute
expect_monitor enabled "after an upgrade"
systemctl --quiet disable $monitor
install_compute
expect_monitor disabled "after the operator has disabled it"
/var/lib/dpkg/info/nova-evac-compute.postinst 2
expect_monitor disabled "after rpm's upgrade"
/var/lib/dpkg/info/nova-evac-compute.postinst 1
expect_monitor enabled "after rpm's first installation"
systemctl --quiet disable $monitor
systemctl --quiet mask $monitor
rm $stamp
install_compute
expect_monitor masked "after an upgrade from 0.8.0 with a mask"
systemctl --quiet unmask $monitor
rm $stamp
install_compute
expect_monitor enabled "after an upgrade from 0.8.0"
dpkg --remove nova-evac-compute >/dev/null
install_compute
expect_monitor enabled "after a removal and a new installation"

echo "== the gate makes no ordering cycle if Pacemaker starts nova-compute"
printf '[Unit]\nWants=pacemaker.service pacemaker_remote.service libvirt-guests.service\n' >>/etc/systemd/system/nova-compute.service
for unit in pacemaker_remote libvirt-guests; do printf '[Service]\nExecStart=/bin/true\n' >/etc/systemd/system/$unit.service; done
mkdir -p /run/systemd/system/nova-compute.service.d   # as Pacemaker does (lib/services/systemd.c)
printf '[Unit]\nBefore=pacemaker.service pacemaker_remote.service\n' >/run/systemd/system/nova-compute.service.d/50-pacemaker.conf
systemd-analyze verify nova-compute.service >"$tmp/verify" 2>&1 || fail "$(cat "$tmp/verify")"
! grep -q 'ordering cycle' "$tmp/verify" || fail "$(cat "$tmp/verify")"

echo "== the package records an open gate only on a host that was not fenced"
mkdir -p /run/systemd/system "$tmp/bin"
cat >"$tmp/bin/systemctl" <<'END'
#!/bin/sh
case $* in
"--quiet is-active $UNIT.service") [ "$ACTIVE" = active ];;
"is-enabled $UNIT.service") echo "$ENABLED";;
*) echo unexpected; exit 1;;
esac
END
chmod +x "$tmp/bin/systemctl"
while read -r want unit active enabled arguments; do
    rm -f /run/nova-evac/gate-opened.*
    read -ra arguments <<<"$arguments"
    UNIT=$unit ACTIVE=$active ENABLED=$enabled PATH=$tmp/bin:$PATH /var/lib/dpkg/info/nova-evac-compute.preinst "${arguments[@]}"
    got=closed
    if [ -e "/run/nova-evac/gate-opened.$(uname -n)" ]; then
        got=invalid
        ! nova-evac gate --timeout 1m 2>"$tmp/gate" || got=open # no cluster runs here
    fi
    [ "$got" = "$want" ] || fail "preinst ${arguments[*]} with $unit $active and $enabled: the gate is $got"
done <<'END'
open   nova-compute           active     enabled   install
open   nova-compute           active     enabled   upgrade 0.2.0-1 0.2.1-1
open   nova-compute           inactive   not-found install
open   nova-compute           inactive   disabled  install
closed nova-compute           inactive   enabled   install
closed nova-compute           inactive   masked    install
closed nova-compute           inactive   disabled  install 0.2.0-1 0.2.1-1
closed nova-compute           activating disabled  upgrade 0.2.0-1 0.2.1-1
closed nova-compute           active     enabled   abort-upgrade 0.2.1-1
open   openstack-nova-compute active     enabled   2
open   openstack-nova-compute inactive   disabled  1
closed openstack-nova-compute inactive   disabled  2
END
rm -r /run/systemd/system

echo "== removed"
systemctl enable nova-evac-check.timer 2>/dev/null
[ -L /etc/systemd/system/timers.target.wants/nova-evac-check.timer ] || fail "the timer was not enabled"
echo "nfs4 /var/lib/nova/instances" >/etc/nova-evac/gate-mounts
history=/var/lib/nova-evac/history
[ "$(stat -c %a:%u $history $history/watched.json | xargs)" = "700:0 600:0" ] || fail "others can read the history"
dpkg --remove nova-evac >"$tmp/dpkg" 2>&1 || { cat "$tmp/dpkg"; fail "removing"; }
[ -s $history/watched.json ] || fail "the history went with the package"
dpkg --purge nova-evac nova-evac-compute nova-evac-common >"$tmp/dpkg" 2>&1 || { cat "$tmp/dpkg"; fail "purging"; }
left=$(find /usr /etc/logrotate.d /etc/systemd /var/log -name '*nova[-_]evac*' -not -path '*/src/*')
[ -z "$left" ] || fail "left behind: $left"
[ ! -e $history ] || fail "the history is left behind"
[ ! -e /etc/nova-evac/gate-mounts ] || fail "the noted mounts are left behind"
[ "$(cat /etc/nova-evac/password)" = secret ] || fail "the operator's file went with the package"
echo "== done"

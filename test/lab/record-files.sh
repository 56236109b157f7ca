#!/bin/bash
# record-files.sh DIR: add to DIR, a test/support/recorded/VERSION, what this Pacemaker's tools print about
# a CIB in a file. It needs no cluster. record.sh runs it.
set -euo pipefail
to=$(realpath "${1:?usage: record-files.sh DIR}")
cib=$(realpath "$(dirname "$0")/../../pkg/pacemaker/cib/testdata/lab.xml")
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
cp "$cib" "$work/cib.xml"; cd "$work"
# record FILE COMMAND...: it must succeed, and replaces an earlier recording
record() {
    local file=$1; shift
    "$@" >"$to/$file"; [ -s "$to/$file" ] || rm "$to/$file"
    sed -i "/^$file\t/d" "$to/calls.txt"
    printf '%s\t0\t%s\t\n' "$file" "$*" >>"$to/calls.txt"
}
record inject.txt crm_simulate --quiet --quorum=true --xml-file=cib.xml --save-output=in.xml --node-fail=ctl2
record simulation.xml crm_simulate --simulate --xml-file=in.xml --save-output=out.xml --output-as=xml
record simulation-in-one-run.xml crm_simulate --simulate --xml-file=cib.xml --node-fail=ctl2 --output-as=xml
record scores.xml crm_simulate --xml-file=cib.xml --show-scores --output-as=xml

cat >empty.xml <<'END'
<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
<nodes><node id="1" uname="ctl1"/></nodes><resources/><constraints/></configuration><status/></cib>
END
CIB_file=empty.xml record no-resources.xml \
    crm_mon --one-shot --output-as=xml --inactive --include=none,dc,counts,options,nodes,resources

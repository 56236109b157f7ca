#!/bin/bash
# clear.sh: delete all servers, and wait until they are gone
. "$(dirname "$0")/env.sh"
inside "$0" "$@"
exec env STATE="$RUN/state" $PY - <<'P'
import lab
c = lab.Cloud()

def gone():
    left = c.call('GET', '/servers?all_tenants=1')['servers']
    for s in left:
        c.call('DELETE', '/servers/' + s['id'])
    return not left

gone()  # not within the wait, which would then pause for three times as long as all these requests take
c.wait(gone, 180, every=1)
P

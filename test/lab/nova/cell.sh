#!/bin/bash
# cell.sh first|last: a second cell with the host compute-9, whose database refuses connections. Nova
# queries the cells in the order of their IDs, and this one first or last.
# cell.sh none: remove it.
# shellcheck source=env.sh
. "$(dirname "$0")/env.sh"
inside "$0" "$@"
case ${1:-} in first) id=-1;; last) id=99;; none) id=;; *) die "usage: cell.sh first|last|none";; esac
socket=$RUN/cell2.sock
sql nova_api -e "delete from host_mappings where host = 'compute-9'; delete from cell_mappings where name = 'cell2'" ||
    die "remove the cell"
if [ -n "$id" ]; then
    ln -sf "$RUN/mysql.sock" "$socket"
    # It has no rows, like cell0, whose tables it borrows.
    sql nova_api -e "create or replace user cell2@localhost identified by 'lab'; grant all on nova_cell0.* to cell2@localhost;
        insert into cell_mappings (id, uuid, name, transport_url, database_connection, disabled)
            select $id, uuid(), 'cell2', transport_url, 'mysql+pymysql://cell2:lab@localhost/nova_cell0?unix_socket=$socket', 0
            from cell_mappings where name = 'cell1';
        insert into host_mappings (cell_id, host) values ($id, 'compute-9')" || die "add the cell"
fi
# The API reads the cells once. The setting is that of docs/reference/cloud-settings.md.
printf '[database]\nmax_retries = 0\n' >"$RUN/etc/cell.conf"
if api_has_server; then
    stop nova-api KILL
    spawn nova-api nova-api --config-file="$RUN"/etc/{nova,nova-top-db,cell}.conf
else
    stop nova-api INT
    api_under_wsgi ";$RUN/etc/cell.conf"
fi
wait_http "$P_NOVA" / 240 nova-api || die nova-api
[ -z "$id" ] || { rm "$socket"; sql -e "kill user cell2@localhost"; }

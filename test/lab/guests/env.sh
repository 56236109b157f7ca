# Sourced by the scripts for real guests.
. "${BASH_SOURCE[0]%/*}/../nova/env.sh"
GUESTS=$LABDIR/guests
HOSTS="compute-1 compute-2 compute-3"
CEPH_FSID=5ec2e700-0000-4000-8000-000000000000      # also the name of the key in libvirt
export CEPH_CONF=$REAL/ceph/ceph.conf LAB_GUESTS=$REAL LAB_IMAGE=$IMAGE PYTHONPATH=$PYTHONPATH:$GUESTS/py
export PATH=$GUESTS/bin:/usr/sbin:/usr/bin:/sbin:/bin

usage() { sed -n '2,/^[^#]/s/^# //p' "$0" >&2; exit 2; }
# main_of MODULE: a program for python3 -c. Debian has the commands of Neutron and Cinder in
# packages that ask questions and start services.
main_of() { echo "import sys; from $1 import main; sys.exit(main())"; }
database() { echo "mysql+pymysql://lab:lab@localhost/$1?unix_socket=$RUN/mysql.sock"; }
# the options with which Nova logs in to Keystone, for the other services
service_login() { sed -n '/^\[placement\]/,/^region_name/p' "$RUN/etc/nova.conf" | tail -n +2; }

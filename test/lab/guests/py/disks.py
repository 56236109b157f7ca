"""Reads the journals that the guests keep on their disks (image/main.c). It takes no lock, and asks
neither Nova nor a hypervisor."""
import contextlib
import glob
import json
import os
import struct
import subprocess
import sys
import tempfile

GUESTS = os.environ['LAB_GUESTS']
SECTOR = 512
JOURNAL, SIZE = 128 * SECTOR, 128 * SECTOR


@contextlib.contextmanager
def pool(name: str = 'vms'):
    import rados    # only a lab with Ceph has it
    with rados.Rados(conffile=os.environ['CEPH_CONF']) as ceph, ceph.open_ioctx(name) as images:
        yield images


def boots(journal):
    found = []
    for at in range(0, len(journal), SECTOR):
        magic, host, first, last, errors = struct.unpack_from('<4s4I', journal, at)
        if magic != b'boot':
            break
        found.append({'host': 'compute-%d' % host, 'first': first or last, 'last': last, 'errors': errors})
    return found


def two_writers(boots):
    """Whether a guest wrote after a later one had begun to. Their clocks may differ by a second."""
    return any(earlier['last'] > later['first'] + 1 for n, later in enumerate(boots) for earlier in boots[:n])


def in_ceph():
    import rbd
    for store in 'vms', 'own':
        with pool(store) as images:
            for name in rbd.RBD().list(images):
                with contextlib.suppress(rbd.ImageNotFound, rbd.InvalidArgument):   # being deleted, or made
                    with rbd.Image(images, name, read_only=True) as image:
                        yield name.removeprefix('volume-').removesuffix('_disk'), store, image.read(JOURNAL, SIZE)


def in_files():
    for file in sorted(glob.glob(GUESTS + '/shared/*/disk') + glob.glob(GUESTS + '/*/instances/*/disk')):
        # Without its backing file: that has no journal, and its path is valid only on the host.
        part = f'driver=raw,offset={JOURNAL},size={SIZE},file.driver=qcow2,file.file.filename={file},file.backing='
        with tempfile.NamedTemporaryFile(dir=GUESTS) as copy:
            read = subprocess.run(['qemu-img', 'convert', '--force-share', '--image-opts', part, copy.name],
                                  capture_output=True, text=True)
            if read.returncode == 0:
                path = os.path.relpath(file, GUESTS).split('/')
                yield path[-2], path[0], copy.read()
            elif os.path.exists(file):
                sys.exit(read.stderr)


def read_all():
    """Each disk has the id of its instance or volume, and is stored in a pool of Ceph, in shared, or on a host."""
    disks = []
    for id, store, journal in in_ceph() if os.path.isdir(GUESTS + '/ceph') else in_files():
        found = boots(journal)
        disks.append({'id': id, 'store': store, 'boots': found, 'two_writers': two_writers(found)})
    return disks


if __name__ == '__main__':
    json.dump(read_all(), sys.stdout)

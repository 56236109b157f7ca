"""As much of python3-rados as look.py uses. conffile is a directory, with a directory for each pool and each object in
it, and a file for each key."""
import contextlib
import os


class ObjectNotFound(Exception):
    pass


def ReadOpCtx():
    return contextlib.nullcontext([])


WriteOpCtx = ReadOpCtx


class Rados:
    def __init__(self, rados_id, conffile, conf):
        self.path, self.user = conffile, rados_id

    def connect(self):
        if self.user != "nova":
            raise Exception("RADOS permission denied")

    def mon_command(self, command, data):
        return 0, b'{"mons": [{"addr": "192.0.2.1:6789/0"}, {"addr": "[2001:db8::2]:6789/0"}]}', "dumped monmap"

    def open_ioctx(self, pool):
        os.chdir(os.path.join(self.path, pool))
        return self

    def get_omap_vals(self, operation, after, prefix, limit):
        return self.select(operation, lambda keys: [key for key in keys if key > after][:2])  # an OSD has its own limit

    def get_omap_vals_by_keys(self, operation, wanted):
        return self.select(operation, lambda keys: [key for key in keys if key in wanted])

    def select(self, operation, choose):
        pairs = []
        operation.append(lambda name: pairs.extend(
            (key, open(f"{name}/{key}", "rb").read()) for key in choose(sorted(os.listdir(name)))))
        return iter(pairs), 0

    def operate_read_op(self, operation, name):
        if not os.path.isdir(name):
            raise ObjectNotFound(name)
        self.operate_write_op(operation, name)

    def set_omap(self, operation, keys, values):
        operation.append(lambda name: [open(f"{name}/{k}", "wb", 0).write(v) for k, v in zip(keys, values)])

    def remove_omap_keys(self, operation, keys):
        operation.append(lambda name: [os.remove(f"{name}/{key}") for key in os.listdir(name) if key in keys])

    def operate_write_op(self, operation, name):
        os.makedirs(name, exist_ok=True)
        for step in operation:
            step(name)

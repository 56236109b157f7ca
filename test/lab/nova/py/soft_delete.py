"""soft_delete.py SERVER OPTIONS...: what nova-api does for a DELETE where reclaim_instance_interval
is set. With that option in the lab's nova.conf, every delete of every test would be soft."""
import sys

import nova.monkey_patch
if hasattr(nova.monkey_patch, 'patch'):     # older ones patch as they are imported
    nova.monkey_patch.patch()

from nova import config, context, objects   # noqa: E402

objects.register_all()
from nova.compute import api                # noqa: E402

config.parse_args(sys.argv[:1] + sys.argv[2:])
admin, compute = context.get_admin_context(), api.API()
compute.soft_delete(admin, compute.get(admin, sys.argv[1]))

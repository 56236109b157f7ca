"""redeliver.py SERVER HOST OPTIONS...: publishes the server's last evacuation request once more,
under its own request ID, as if RabbitMQ had delivered it twice. The copy goes to HOST."""
import sys

import nova.monkey_patch
if hasattr(nova.monkey_patch, 'patch'):     # older ones patch as they are imported
    nova.monkey_patch.patch()

from nova import config, context, objects   # noqa: E402

objects.register_all()
from nova.compute import api                # noqa: E402

config.parse_args(sys.argv[:1] + sys.argv[3:])
server, host = sys.argv[1:3]
admin, compute = context.get_admin_context(), api.API()
instance = compute.get(admin, server)
actions = objects.InstanceActionList.get_by_instance_uuid(admin, server)
admin.request_id = next(a.request_id for a in actions if a.action == 'evacuate')
compute.compute_task_api.rebuild_instance(
    admin, instance=instance, new_pass=None, injected_files=None, image_ref=None, orig_image_ref=None,
    orig_sys_metadata=None, bdms=None, recreate=True, on_shared_storage=None, host=host,
    request_spec=objects.RequestSpec.get_by_instance_uuid(admin, server))

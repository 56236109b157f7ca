package nova

// AwaitsVolumes reports whether a rebuild of the instance has yet to get past Cinder. Nova detaches the volumes under
// the task rebuilding, and attaches them under the next one (nova/compute/manager.py, _rebuild_default_impl).
func (s Server) AwaitsVolumes() bool {
	return len(s.Volumes) > 0 && (s.TaskState == "rebuilding" || s.TaskState == "rebuild_block_device_mapping")
}

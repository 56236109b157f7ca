package cib

import "slices"

// FenceRetries is how often Pacemaker should run a fence agent before the fencing fails. With the default of 2, a BMC
// that refuses sessions for 1.6 s fails it, and Pacemaker tries to reconnect to the dead host for a minute before it
// fences again (seen on 2.1.5). Attempts are a second apart, and none begins after 70% of the action's timeout
// (update_remaining_timeout in lib/fencing).
const FenceRetries = "20"

// SingleAttempt takes the place of FenceRetries for a device that has a fallback. Each attempt on a silent BMC takes
// half a minute (seen with fence_ipmilan). A shorter timeout would also fail a BMC that is only slow.
const SingleAttempt = "1"

// Retry is a parameter that sets how often Pacemaker tries a power device.
type Retry struct {
	Device Primitive
	// Parameter is pcmk_off_retries or pcmk_reboot_retries.
	Parameter string
	// HasFallback is true if, for some node, another device is tried when this one fails. Retries delay that.
	HasFallback bool
	// IsLastResort is true if, for some node, it may be tried last. A device that several nodes share can be both.
	IsLastResort bool
}

// Value returns the configured number of attempts, or "" for Pacemaker's default.
func (r Retry) Value() string { return r.Device.Parameters[r.Parameter] }

// Recommended returns the value that the parameter should have. It keeps an operator's own choice, but not FenceRetries
// from the time before the device had a fallback.
func (r Retry) Recommended() string {
	switch value := r.Value(); {
	case !r.HasFallback && value == "":
		return FenceRetries
	case !r.IsLastResort && (value == "" || value == FenceRetries):
		return SingleAttempt
	default:
		return value
	}
}

// Retries returns the retry parameters that apply when compute hosts and full members are fenced, without duplicates.
// reboots is true if the cluster's fencing action is reboot.
//
// The parameter is named after the action that Pacemaker requests, regardless of pcmk_off_action. Pacemaker splits a
// reboot into off and on in a level with several devices, which a compute host has because of the hook.
func (c Config) Retries(computes []string, reboots bool) []Retry {
	var all []Retry
	index := map[[2]string]int{}
	for _, node := range slices.Concat(c.Members(), computes) {
		devices, _ := c.PowerDevices(node)
		last := c.lastPowerLevel(node, devices)
		parameter := "pcmk_off_retries"
		if reboots && len(last) <= 1 && !slices.Contains(computes, node) {
			parameter = "pcmk_reboot_retries"
		}
		for _, device := range devices {
			if device.ID == Watchdog {
				continue
			}
			key := [2]string{device.ID, parameter}
			i, seen := index[key]
			if !seen {
				i, index[key] = len(all), len(all)
				all = append(all, Retry{Device: device, Parameter: parameter})
			}
			all[i].HasFallback = all[i].HasFallback || !slices.Contains(last, device.ID)
			all[i].IsLastResort = all[i].IsLastResort || last == nil || slices.Contains(last, device.ID)
		}
	}
	return all
}

// lastPowerLevel returns the devices of a node's last level that cuts the power. power lists all of its power devices.
// Without levels, Pacemaker tries them in no fixed order, so the last one is known only if there is just one.
func (c Config) lastPowerLevel(node string, power []Primitive) []string {
	ids := IDs(power)
	cutsPower := func(id string) bool { return id == Watchdog && c.IsMember(node) || slices.Contains(ids, id) }
	for _, l := range slices.Backward(c.LevelsOf(node)) {
		if slices.ContainsFunc(l.Devices, cutsPower) {
			return l.Devices
		}
	}
	if len(ids) == 1 {
		return ids
	}
	return nil
}

// Reboots reports whether the cluster's fencing action is reboot.
func (c Config) Reboots() bool {
	action := c.Property("stonith-action")
	return action != "off" && action != "poweroff"
}

// DelaysFallback reports whether the device is tried more often than by default, although it has a fallback.
func (r Retry) DelaysFallback() bool {
	const defaultRetries = 2
	return r.HasFallback && parseScore(r.Value()) > defaultRetries
}

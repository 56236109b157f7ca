package record

import "time"

// This file counts a host's power-ons, and has the request with which 'nova-evac maintenance --end' asks for one. Unlike
// RequestAdmit, that overrules no hold, no evacuation and no condition of a start or of the return to service.

// powerOnAskedKey stores Record.PowerOnAskedIn. Release 0.9.0 keeps it, and ignores it.
const powerOnAskedKey = "asked_on"

// IsPowerOnAsked reports whether an operator has asked for a power-on that has yet to succeed. The request ends with
// its generation, with a hold, and when the host is seen to boot.
func (r Record) IsPowerOnAsked() bool { return r.PowerOnAskedIn != 0 && r.PowerOnAskedIn == r.Gen }

// AskingForPowerOn returns the record with that request.
func (r Record) AskingForPowerOn() Record {
	r.PowerOnAskedIn = r.Gen
	return r
}

// WithoutPowerOnRequest returns the record after that request was carried out or withdrawn.
func (r Record) WithoutPowerOnRequest() Record {
	r.PowerOnAskedIn = 0
	return r
}

// PoweringOn returns the record while owner powers the host on. It counts the power-on beforehand, so that the owner's
// death cannot cause a second one.
func (r Record) PoweringOn(owner string, now time.Time) Record {
	r.PoweredOnIn, r.RequestHadPowerOn = r.Gen, r.Request != ""
	return r.WithOwner(owner, now)
}

// AfterFailedPowerOn takes that count back. before is the record from before PoweringOn.
func (r Record) AfterFailedPowerOn(before Record) Record {
	r.PoweredOnIn, r.RequestHadPowerOn = before.PoweredOnIn, false
	return r
}

package instancemonitor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file reads what another process has sent. IDs and names end up in paths, in requests to Nova and in commands for
// operators, so nothing passes unchecked.

// Port is the TCP port of every instance monitor, the one after pacemaker_remote's.
const Port = "3122"

// The limits of a connection, which both ends keep.
const (
	// HandshakeTimeout is how long a client without the key can occupy a monitor.
	HandshakeTimeout = 2 * time.Second
	// LibvirtTimeout is how long libvirt may take to list or inspect its domains.
	LibvirtTimeout = 5 * time.Second
	// ExchangeTimeout limits a whole connection, at both ends. A DiskQuestion takes longer: see QuestionTimeout.
	ExchangeTimeout = HandshakeTimeout + LibvirtTimeout + time.Second
)

// The TLS application protocols. Without one, the monitor sends a Report.
const (
	// DisksProtocol begins with a DiskQuestion, and ends with a DiskReply.
	DisksProtocol = "nova-evac-disks/1"
	// GuestsProtocol begins with a GuestRequest, and ends with a GuestReply.
	GuestsProtocol = "nova-evac-guests/1"
	// KeepaliveProtocol has no message, and lasts until either end leaves. A monitor of 0.9.0 does not agree to it.
	KeepaliveProtocol = "nova-evac-keepalive/1"
	// PulsesProtocol begins with a PulseRequest, and ends with a PulseReply. A monitor of 0.9.0 does not agree to it.
	PulsesProtocol = "nova-evac-pulses/1"
)

const (
	// MaxMessageSize is enough for more than ten thousand domains, instances or marks.
	MaxMessageSize = 1 << 20
	// maxTextLength is how many characters of a host's error, or of its storage's name, are kept.
	maxTextLength = 200
)

var (
	// hostName matches the names that can have a mark. Each is also the name of a file.
	hostName = regexp.MustCompile(`^\w[\w.:@-]*$`)
)

// IsHostName reports whether a host of that name can have a mark.
func IsHostName(name string) bool { return len(name) <= maxTextLength && hostName.MatchString(name) }

// DiskReply is a DiskAnswer, or why there is none.
type DiskReply struct {
	DiskAnswer
	Error string `json:"error,omitempty"`
}

// GuestReply is the answer to a GuestRequest, or why there is none.
type GuestReply struct {
	Host   string           `json:"host,omitempty"`
	Guests map[string]Guest `json:"guests,omitempty"`
	Error  string           `json:"error,omitempty"`
}

// CheckHost fails unless a monitor's actual host is the one that is meant. Both are names in Nova. The error's text can
// follow the name of the latter.
func CheckHost(meant, actual string) error {
	switch actual {
	case "":
		return errors.New("the monitor at its address does not know the name of its nova-compute")
	case meant:
		return nil
	}
	return fmt.Errorf("the monitor of %s answers at its address", Printable(actual))
}

// Decode reads one message. what names it in an error.
func Decode(from io.Reader, what string, message any) error {
	limited := &io.LimitedReader{R: from, N: MaxMessageSize}
	err := json.NewDecoder(limited).Decode(message)
	if err != nil && limited.N == 0 {
		return fmt.Errorf("%s is larger than %d bytes", what, MaxMessageSize)
	}
	return err
}

// Printable returns a text that is fit for one line of a message.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, fmt.Sprintf("%.*s", maxTextLength, text))
}

func readReport(from io.Reader) (Report, error) {
	var r Report
	if err := Decode(from, "its report", &r); err != nil {
		return Report{}, err
	}
	if slices.ContainsFunc(r.Domains, func(d Domain) bool { return isNoUUID(d.ID) }) {
		return Report{}, errors.New("its report has an ID that is no UUID")
	}
	r.LibvirtError = Printable(r.LibvirtError)
	if r.Marks != nil {
		*r.Marks = r.Marks.checked()
	}
	for id, pulse := range r.Pulses {
		pulse.Progress = Printable(pulse.Progress)
		r.Pulses[id] = pulse
	}
	r.Machine = Machine{UUID: uuidOrNothing(r.Machine.UUID), BootID: uuidOrNothing(r.Machine.BootID)}
	return r, nil
}

// checked returns the marks that can be used. A fault in them is their Error, so that it does not cost the domains.
func (m Marks) checked() Marks {
	m.Error = Printable(m.Error)
	if m.Storage == (Storage{}) && m.Error != "" { // no attempt has succeeded
		return Marks{Error: m.Error}
	}
	var err error
	if m.Storage, err = m.Storage.Checked(); err != nil {
		return Marks{Error: err.Error()}
	}
	maps.DeleteFunc(m.Seen, func(host string, at time.Time) bool { return !IsHostName(host) || at.IsZero() })
	return m
}

// Checked returns the storage with a printable name, and fails if its host or its kind cannot be used.
func (s Storage) Checked() (Storage, error) {
	if !IsHostName(s.Host) {
		return Storage{}, fmt.Errorf("nova-compute calls itself %q, which is no host name", Printable(s.Host))
	}
	if !slices.Contains([]StorageKind{Files, Ceph, LVM}, s.Kind) {
		return Storage{}, fmt.Errorf("its storage is of the unknown kind %q", Printable(string(s.Kind)))
	}
	s.Name = Printable(s.Name)
	return s, nil
}

// Check fails unless each name and ID of the question is fit for a path.
func (q DiskQuestion) Check() error {
	hosts := q.Retired
	if q.Source != "" || len(q.Instances) > 0 {
		hosts = append([]string{q.Source}, hosts...)
	}
	for _, host := range hosts {
		if !IsHostName(host) {
			return fmt.Errorf("the question has %q, which is no host name", Printable(host))
		}
	}
	if slices.ContainsFunc(q.Instances, isNoUUID) {
		return errors.New("the question has an ID that is no UUID")
	}
	return nil
}

func readAnswer(from io.Reader, q DiskQuestion) (DiskAnswer, error) {
	var reply DiskReply
	if err := Decode(from, "its answer", &reply); err != nil {
		return DiskAnswer{}, err
	}
	if reply.Error != "" {
		return DiskAnswer{}, LookError(Printable(reply.Error))
	}
	storage, err := reply.Storage.Checked()
	if err != nil {
		return DiskAnswer{}, err
	}
	isAsked := setOf(q.Instances)
	if slices.ContainsFunc(slices.Concat(reply.Found, reply.Unknown), func(id string) bool { return !isAsked[id] }) {
		return DiskAnswer{}, errors.New("its answer has an instance that the question lacks")
	}
	reply.Storage = storage
	return reply.DiskAnswer, nil
}

// Check fails if the request has a malformed name or ID, or a removal that names no single guest.
func (r GuestRequest) Check() error {
	if !IsHostName(r.Host) {
		return fmt.Errorf("the request has %q, which is no host name", Printable(r.Host))
	}
	if slices.ContainsFunc(r.Instances, isNoUUID) {
		return errors.New("the request has an ID that is no UUID")
	}
	isAsked := setOf(r.Instances)
	for id, created := range r.Remove {
		if !isAsked[id] {
			return errors.New("the request removes a guest of an instance that it does not ask for")
		}
		if created.IsZero() {
			return errors.New("the request removes a guest without naming its time")
		}
	}
	return nil
}

func readGuests(from io.Reader, r GuestRequest) (map[string]Guest, error) {
	var reply GuestReply
	if err := Decode(from, "its answer", &reply); err != nil {
		return nil, err
	}
	if reply.Error != "" {
		return nil, errors.New(Printable(reply.Error))
	}
	if err := CheckHost(r.Host, reply.Host); err != nil {
		return nil, err
	}
	isAsked := setOf(r.Instances)
	for id, guest := range reply.Guests {
		if !isAsked[id] {
			return nil, errors.New("its answer has an instance that the request lacks")
		}
		if guest.Created.IsZero() && guest.Refusal == "" {
			return nil, errors.New("its answer has a guest with neither a time nor a refusal")
		}
		guest.Refusal = Refusal(Printable(string(guest.Refusal)))
		reply.Guests[id] = guest
	}
	return reply.Guests, nil
}

// Check fails if the request has a malformed ID.
func (r PulseRequest) Check() error {
	if slices.ContainsFunc(r.Instances, isNoUUID) {
		return errors.New("the request has an ID that is no UUID")
	}
	return nil
}

func readPulseReply(from io.Reader) error {
	var reply PulseReply
	if err := Decode(from, "its answer", &reply); err != nil || reply.Error == "" {
		return err
	}
	return errors.New(Printable(reply.Error))
}

func setOf(values []string) map[string]bool {
	set := make(map[string]bool, len(values))
	for _, value := range values {
		set[value] = true
	}
	return set
}

func isNoUUID(text string) bool { return !nova.IsUUID(text) }

func uuidOrNothing(text string) string {
	if isNoUUID(text) {
		return ""
	}
	return text
}

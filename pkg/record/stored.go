package record

import "strings"

// Stored is a record as read from a store. It retains the raw value for compare-and-swap.
type Stored struct {
	Record
	// Err is non-nil if the stored value is malformed. Host is always set; the other fields are set as far as they
	// could be parsed.
	Err error

	raw string
}

// ParseStored parses the value that a store has for a host.
func ParseStored(host, value string) Stored {
	// Both may be parts of the whole store's text, which a record that is kept would otherwise keep in memory.
	host, value = strings.Clone(host), strings.Clone(value)
	r, err := Parse(host, value)
	return Stored{Record: r, Err: err, raw: value}
}

// Unparsed returns a value that is stored like a record, but is none. Only its Host and Raw are meaningful.
func Unparsed(key, value string) Stored { return Stored{Host: key, raw: value} }

// Raw returns the value as the store has it.
func (s Stored) Raw() string { return s.raw }

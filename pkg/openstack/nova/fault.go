package nova

import "strings"

// serverFault is an instance's last fault in Nova's JSON. For an exception that is not Nova's own, such as libvirtError,
// Message is only the name of its class. Details is the traceback, which administrators get
// (nova/compute/utils.py, exception_to_dict).
type serverFault struct{ Message, Details string }

// detail keeps this many characters from the start and the end of a long exception. QEMU prints the cause last,
// after its command line.
const detailHead, detailTail = 60, 140

// detail returns the text of the exception that ends the traceback, on one line, or "" if it adds nothing to
// Message.
func (f serverFault) detail() string {
	_, last, found := strings.CutLast(f.Details, f.Message+": ")
	if f.Message == "" || strings.Contains(f.Message, " ") || !found {
		return ""
	}
	text := []rune(strings.Join(strings.Fields(last), " "))
	if len(text) > detailHead+detailTail {
		return string(text[:detailHead]) + " ... " + string(text[len(text)-detailTail:])
	}
	return string(text)
}

// FaultCause returns the instance's last fault for an operator: its message, with the detail if there is one.
func (s Server) FaultCause() string {
	if s.FaultDetail == "" {
		return s.Fault
	}
	return s.Fault + ": " + s.FaultDetail
}

package record

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Restart is a supervisor's last request, in a generation, that the host restart its nova-compute. The zero value means
// that there was none.
type Restart struct {
	// Number counts the requests of the generation, from 1.
	Number int
	// Needed is how many starts of nova-compute the host needed at the request. It is 0 if supervisors have given up.
	Needed int
	// At is when the request was last written; see Record.RequestsRestart.
	At time.Time
}

// RequestsRestart reports whether the host is to restart its nova-compute now. A request stands only while it is the
// record's last write. So a hold and a claim withdraw it, without knowing of it.
func (r Record) RequestsRestart() bool {
	// Two writes within a second have the same time.
	undisturbed := r.Phase == Returning && r.Owner == "" && !r.OnHold() && !r.HoldsGate()
	return undisturbed && !r.Restart.At.IsZero() && r.Restart.At.Unix() == r.Updated.Unix()
}

// RestartID identifies the request, also if it is withdrawn and written again. The host executes each one once.
func (r Record) RestartID() string {
	return fmt.Sprintf("%s/%d/%d/%d", r.ID, r.Gen, r.Restart.Number, r.Restart.Needed)
}

// restartKey stores Record.Restart as GEN/NUMBER/NEEDED, followed by /AT while the request stands.
const restartKey = "restart"

func (r Record) encodeRestart() string {
	if r.Restart.Number == 0 {
		return ""
	}
	value := fmt.Sprintf("%d/%d/%d", r.Gen, r.Restart.Number, r.Restart.Needed)
	if r.RequestsRestart() {
		value += "/" + r.Restart.At.UTC().Format(timeFormat)
	}
	return value
}

// parseRestart sets r.Restart from the value of restartKey, which may be empty. All other fields must be set.
func (r *Record) parseRestart(value string) error {
	if value == "" {
		return nil
	}
	parts := append(strings.SplitN(value, "/", 4), "", "", "")
	gen, genErr := number(parts[0])
	count, countErr := number(parts[1])
	needed, neededErr := number(parts[2])
	if errors.Join(genErr, countErr, neededErr) != nil || count == 0 {
		return fmt.Errorf("%s=%s: must begin with three counts", restartKey, value)
	}
	if gen != r.Gen { // an earlier generation's request
		return nil
	}
	r.Restart = Restart{Number: count, Needed: needed}
	if parts[3] == r.Updated.Format(timeFormat) {
		r.Restart.At = r.Updated
	}
	return nil
}

package fence

import (
	"time"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/silence"
)

// silenceTimeout is parseSilenceTimeout for a request. It warns of a value above the limit.
func (p Protocol) silenceTimeout(r request) (time.Duration, error) {
	text := r.raw[agents.SilenceParameter.Name]
	if warning := agents.SilenceParameter.LimitWarning(text); warning != "" {
		p.warn("%s", warning)
	}
	return parseSilenceTimeout(text)
}

// parseSilenceTimeout returns 0 if the parameter is not set. With an error it returns the default, so that a typing error
// neither blocks a fencing nor costs a host its power.
func parseSilenceTimeout(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	timeout, err := agents.SilenceParameter.Duration(text)
	if err != nil {
		return silence.DefaultTimeout, err
	}
	return timeout, nil
}

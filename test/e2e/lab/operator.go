package lab

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// A power cut is the lab's quickest failure, and nova-evac leaves such a host off. Most tests are about what follows
// its power-on. So the lab plays an operator who asks for that, with the request that 'maintenance --end' leaves in the
// record. 'admit' would also overrule the conditions that those tests are about.

const (
	// watchTime is how long after a fault the operator looks at the records, at lookInterval.
	watchTime, lookInterval = 30 * time.Minute, 3 * time.Second
	lookTimeout             = 10 * time.Second
)

// operator is the state of that operator.
type operator struct {
	mu     sync.Mutex
	isAway bool
	stop   context.CancelFunc // nil before the first fault
}

// LeaveHostsOff sends the lab's operator away, so that a host that nova-evac keeps off stays off until the test acts.
// After the result is called, the next fault calls the operator again.
func (l *Lab) LeaveHostsOff() (undo func()) {
	l.operator.mu.Lock()
	defer l.operator.mu.Unlock()
	l.operator.isAway = true
	if l.operator.stop != nil {
		l.operator.stop()
	}
	return func() {
		l.operator.mu.Lock()
		defer l.operator.mu.Unlock()
		l.operator.isAway = false
	}
}

// callOperator follows each fault.
func (l *Lab) callOperator() {
	l.operator.mu.Lock()
	defer l.operator.mu.Unlock()
	if l.operator.isAway {
		return
	}
	if l.operator.stop != nil {
		l.operator.stop()
	}
	ctx, stop := context.WithTimeout(context.Background(), watchTime)
	l.operator.stop = stop
	go func() {
		for range loop.Every(ctx, lookInterval, loop.AfterInterval) {
			for _, node := range Controllers {
				if l.askForPowerOns(ctx, node) == nil {
					break
				}
			}
		}
	}()
}

// askForPowerOns writes the request into each record whose host is kept off because it was already off.
func (l *Lab) askForPowerOns(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	out, err := l.Exec(ctx, node, "cibadmin", "--query", "--scope", "crm_config")
	if err != nil {
		return err
	}
	config, err := cib.ParseElement([]byte(out))
	if err != nil {
		return err
	}
	for _, pair := range config.Find("cluster_property_set", "nvpair") {
		host, isRecord := strings.CutPrefix(pair.Attr("name"), "host-")
		id, value := pair.Attr("id"), pair.Attr("value")
		r, malformed := record.Parse(host, value)
		isKeptOff := r.Found >= record.FoundOff && !r.ShutDown && r.Status.Reason == record.ReasonPowerOn
		if !isRecord || malformed != nil || !isKeptOff || r.IsPowerOnAsked() {
			continue
		}
		// Like the supervisors, it replaces only the value that it has read.
		_, err = l.Exec(ctx, node, "cibadmin", "--modify",
			"--xpath", fmt.Sprintf(`//nvpair[@id="%s" and @value="%s"]`, id, value),
			"--xml-text", fmt.Sprintf(`<nvpair id="%s" value="%s"/>`, id, cib.Escape(r.AskingForPowerOn().Encode())))
	}
	return err
}

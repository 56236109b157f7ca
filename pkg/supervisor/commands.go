package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// Commands are operator-defined commands that a supervisor runs before and after the evacuation of a host. Each is
// retried until it succeeds, and the evacuation waits for it. Either may be nil.
type Commands struct {
	// Before runs before the first evacuation request, After when no instance remains to be submitted.
	Before, After Command
}

// Command runs a command, which is terminated when ctx ends. It returns the last lines of the command's output.
type Command func(ctx context.Context, about CommandHost) (lines []string, err error)

// QueuePurged is the line that Commands.After prints to report that it has purged the host's RPC queue. Without it, the
// host remains off while a user's RPC message may be queued.
const QueuePurged = "nova-evac: queue purged"

// CommandHost describes the host for which a Command runs.
type CommandHost struct {
	// Host is the host's name in Nova, and Node its name in the cluster.
	Host, Node string
	// Again is true if the command may already have run, fully or in part, since the host last returned to service: it
	// failed, the host was fenced again, or the record was claimed before.
	Again bool
}

// Program returns a Command that runs an operator's command line with the timeout limit, or nil if line is empty.
func Program(line tools.Line, limit time.Duration) Command {
	if len(line) == 0 {
		return nil
	}
	return func(ctx context.Context, about CommandHost) ([]string, error) {
		again := "no"
		if about.Again {
			again = "yes"
		}
		return line.Run(ctx, limit,
			"NOVA_EVAC_HOST="+about.Host, "NOVA_EVAC_NODE="+about.Node, "NOVA_EVAC_AGAIN="+again)
	}
}

// commandMin and commandMax limit the exponential backoff between retries of a command.
const commandMin, commandMax = 5 * time.Second, time.Minute

// runUntilSuccess retries a command until it succeeds, and returns the output of that run. ok is false if the claim
// ends first. parameter names the configuration parameter that defines the command.
func (e *evacuator) runUntilSuccess(parameter string, run Command, host string) (lines []string, ok bool) {
	if run == nil {
		return nil, true
	}
	defer e.setCommandStatus(blocker{})
	e.setCommandStatus(commandRuns(parameter))
	again := e.prior != ""
	for backoff := commandMin; e.ctx.Err() == nil; backoff = min(2*backoff, commandMax) {
		began, err := e.s.Now(), e.s.facts.CheckQuorum()
		if err == nil {
			lines, err = run(e.ctx, CommandHost{Host: host, Node: e.node(), Again: again})
			again = true
		}
		if e.ctx.Err() != nil {
			break
		}
		if err == nil {
			log := e.log
			if len(lines) > 0 {
				log = log.WithField("output", lines[len(lines)-1])
			}
			log.Infof("%s succeeded after %v", parameter, e.s.Now().Sub(began).Round(time.Millisecond))
			return lines, true
		}
		e.log.Warnf("%s: %v; retrying", parameter, err)
		e.setCommandStatus(commandFails(parameter, err))
		if !loop.Sleep(e.ctx, backoff) {
			break
		}
	}
	return nil, false
}

// setCommandStatus makes the record show the status of a command in place of that of the instances. The zero blocker
// clears it.
func (e *evacuator) setCommandStatus(what blocker) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.command = what
}

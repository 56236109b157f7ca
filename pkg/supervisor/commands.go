package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker"
)

// Commands are commands of the operator, which a supervisor runs before and after the evacuation of a host. The work
// goes on only when the command has succeeded: until then the supervisor repeats it. nil: there is none.
type Commands struct {
	// Before runs before anything is sent from a host, After when nothing is left to be sent.
	Before, After Command
}

// Command runs a command, and ends it when ctx ends. It returns the last lines that the command has printed.
type Command func(ctx context.Context, about CommandHost) (lines []string, err error)

// QueuePurged is the line by which the command After reports that it has purged the host's RPC queue. Without it the
// host stays off while a user's request may wait there.
const QueuePurged = "nova-evac: queue purged"

// CommandHost tells a command which host it is called for.
type CommandHost struct {
	// Host is Nova's name of the host, and Node the cluster's.
	Host, Node string
	// Again is true if the command may have run already, whole or in part, since the host was last let in. It has
	// failed, the host was fenced again, or the record was claimed before.
	Again bool
}

// Program makes a Command of an operator's command line, which may run for as long as limit. For an
// empty line it returns nil.
func Program(line pacemaker.Line, limit time.Duration) Command {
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

// commandMin and commandMax bound the pauses between two tries of a command. They grow.
const commandMin, commandMax = 5 * time.Second, time.Minute

// runUntilSuccess runs a command until it succeeds, and returns what it has printed then. ok is false if the work ends before
// that. parameter is the name of the parameter that has the command.
func (e *evacuator) runUntilSuccess(parameter string, run Command, host string) (lines []string, ok bool) {
	if run == nil {
		return nil, true
	}
	defer e.setCommandStatus(blocker{})
	e.setCommandStatus(commandRuns(parameter))
	again := e.prior != ""
	for pause := commandMin; e.ctx.Err() == nil; pause = min(2*pause, commandMax) {
		began, err := e.s.Now(), e.s.CheckQuorum()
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
			log.Infof("%s has succeeded, after %v", parameter, e.s.Now().Sub(began).Round(time.Millisecond))
			return lines, true
		}
		e.log.Warnf("%s: %v; trying again", parameter, err)
		e.setCommandStatus(commandFails(parameter, err))
		if !sleep(e.ctx, pause) {
			break
		}
	}
	return nil, false
}

// setCommandStatus has the record say what the evacuation waits for, in place of what its instances wait for.
// The zero obstacle ends that.
func (e *evacuator) setCommandStatus(what blocker) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.command = what
}

package lab

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Peers runs a script of test/lab/peers. Those put NovaEvacuate or Masakari in the place of nova-evac.
func (l *Lab) Peers(ctx context.Context, script string, args ...string) error {
	_, err := l.run(ctx, upTimeout, unix.SIGTERM, "peers/"+script, args...)
	return err
}

// Instance is a server as the real Nova's database has it.
type Instance struct {
	Host, VMState string
	// HasTask is true while Nova works on the instance.
	HasTask bool
	// WasRequested is true if Nova has accepted a request to evacuate it.
	WasRequested bool
	// HasFailed is true if a fault has ever been recorded for it.
	HasFailed bool
}

// Instances reads all servers from the real Nova's database. Unlike the API, that can be polled without slowing Nova.
func (l *Lab) Instances(ctx context.Context) ([]Instance, error) {
	const query = `select host, vm_state, task_state is not null,
		exists (select 1 from migrations where instance_uuid = i.uuid),
		exists (select 1 from instance_faults where instance_uuid = i.uuid)
		from instances i where deleted = 0 order by id`
	socket := filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/mysql.sock")
	out, err := exec.CommandContext(ctx, "mariadb", "--no-defaults", "--socket", socket, "--user", "root",
		"--skip-column-names", "--execute", query, "nova").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("read the instances: %w: %s", err, out)
	}
	var all []Instance
	for line := range strings.Lines(string(out)) {
		var i Instance
		if _, err := fmt.Sscan(line, &i.Host, &i.VMState, &i.HasTask, &i.WasRequested, &i.HasFailed); err != nil {
			return nil, fmt.Errorf("read the instance %q: %w", line, err)
		}
		all = append(all, i)
	}
	return all, nil
}

package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/pkg/setup"
)

const localDisksParameter = "local_disks"

const localDisksQuestion = `An instance's root or ephemeral disk may be local to its host. nova-evac assumes so,
unless an aggregate declares that the host shares its disks (Ceph, NFS).
What is to happen to such an instance when its host fails?

    leave     it waits for its host, and keeps its disk
    evacuate  it moves at once. If the disk was local, ITS DATA IS LOST

`

// chooseLocalDisks has the operator of a new installation decide about undeclared disks. A script only gets a warning,
// and the parameter stays unset: an explicit evacuate means that somebody has accepted the loss.
func (s *clusterSetup) chooseLocalDisks(in *setup.Input) error {
	_, isChosen := in.Assigned[localDisksParameter]
	isNew := len(in.Cluster.OfType(agents.Supervisor.Name)) == 0
	if isChosen || !isNew || in.ParametersErr != nil { // without a login, setup writes nothing
		return nil
	}
	if !s.mayAsk() {
		s.note("%s is not set, so an evacuation replaces a local disk with a blank one. "+
			"To keep such disks, add --set %[1]s=%s; to accept their loss, --set %[1]s=%[3]s",
			localDisksParameter, rules.Leave, rules.Evacuate)
		return nil
	}
	fmt.Fprint(s.out, localDisksQuestion)
	choice, err := askForLocalDisks(stdin(s.ctx), s.out)
	if err != nil {
		return err
	}
	assigned := config.Assignments{localDisksParameter: choice}
	maps.Copy(assigned, in.Assigned)
	in.Assigned = assigned
	return nil
}

// mayAsk reports whether an operator sits at a terminal, and has not asked for a run without questions.
func (s *clusterSetup) mayAsk() bool {
	_, readsTerminal := terminalFile(os.Stdin)
	_, writesTerminal := terminalFile(s.App.Writer)
	return readsTerminal && writesTerminal && !s.isJSON && !s.Bool("yes") && !s.Bool("diff")
}

// askForLocalDisks asks until it gets one of the two words. An empty line is no answer, since either choice has a price.
func askForLocalDisks(in io.Reader, out io.Writer) (string, error) {
	for {
		fmt.Fprintf(out, "%s [%s/%s]: ", localDisksParameter, rules.Leave, rules.Evacuate)
		answer, err := readAnswer(in)
		switch {
		case errors.Is(err, errInterrupted):
			fmt.Fprintln(out)
			return "", &exitError{exitNotYet, fmt.Errorf("%w; nothing was changed", err)}
		case answer == rules.Leave, answer == rules.Evacuate:
			return answer, nil
		case err != nil:
			fmt.Fprintln(out)
			return "", misuse("setup: no answer; choose with --set %s=%s or --set %[1]s=%[3]s",
				localDisksParameter, rules.Leave, rules.Evacuate)
		}
	}
}

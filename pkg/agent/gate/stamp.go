package gate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/procstat"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// Stamp is the file that records that a host's gate has opened since the machine booted. A power fencing ends the
// boot, so a host with a stamp of the current boot has not been fenced since its gate opened.
//
// The package nova-evac-compute writes the same file: see cmd/nova-evac/packaging/stamp-gate.sh.
type Stamp struct {
	path string
	proc string // the mount point of procfs
}

// NewStamp returns the stamp of a host in stateDir.
func NewStamp(stateDir, host string) *Stamp {
	return &Stamp{path: filepath.Join(stateDir, "gate-opened."+host), proc: "/proc"}
}

// history returns the stamp that records any opening of the gate in this boot. Unlike s, it is never removed.
func (s *Stamp) history() *Stamp { return &Stamp{path: s.path + ".ever", proc: s.proc} }

// held returns the stamp that records that the last record read in this boot holds the gate. A gate that is restarted,
// as after its timeout, finds it there.
func (s *Stamp) held() *Stamp { return &Stamp{path: s.path + ".held", proc: s.proc} }

// guestsMayRun reports whether the gate has let nova-compute start in this boot. Guests outlive their nova-compute, so
// a closed gate then proves nothing. s may be nil.
func (s *Stamp) guestsMayRun() bool { return s != nil && (s.isCurrent() || s.history().isCurrent()) }

// Attest reports the result of a Gate.Check to the cluster. A gate that has been open in this boot attests nothing.
func (s *Stamp) Attest(ctx context.Context, attest func(ctx context.Context, holds bool) error, closed bool) error {
	switch {
	case !closed:
		return errors.Join(s.history().write(), attest(ctx, false))
	case s.guestsMayRun():
		return errors.Join(errors.New(notRebooted), attest(ctx, false))
	}
	return attest(ctx, true)
}

// boot identifies the current boot by the kernel's boot ID and the start time of process 1. The ID alone is not enough
// for a machine that is a container, since its kernel survives the fencing.
func (s *Stamp) boot() (string, error) {
	id, err := os.ReadFile(filepath.Join(s.proc, "sys/kernel/random/boot_id"))
	if err != nil {
		return "", err
	}
	stat, err := procstat.Read(filepath.Join(s.proc, "1"))
	if err != nil {
		return "", err
	}
	bootID := strings.TrimSpace(string(id))
	if bootID == "" {
		return "", fmt.Errorf("%s does not identify this boot", s.proc)
	}
	return fmt.Sprintf("%s %d\n", bootID, stat.Starttime), nil
}

// bootName returns a short name of the current boot, or "" if that is unknown. s may be nil.
func (s *Stamp) bootName() string {
	if s == nil {
		return ""
	}
	boot, err := s.boot()
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(boot+s.path)))
}

// isCurrent reports whether the stamp was written in this boot, by root or this user.
func (s *Stamp) isCurrent() bool {
	boot, err := s.boot()
	if err != nil {
		return false
	}
	content, err := safefile.ReadTrusted(s.path)
	return err == nil && string(content) == boot
}

func (s *Stamp) write() error {
	if s.isCurrent() {
		return nil
	}
	boot, err := s.boot()
	if err != nil {
		return err
	}
	return s.replace(boot)
}

// TakeRestart implements RestartWatch.Take. It keeps the last request in a file beside the stamp.
func (s *Stamp) TakeRestart(request string) (bool, error) {
	last := &Stamp{path: s.path + ".restart"}
	if content, err := safefile.ReadTrusted(last.path); err == nil && string(content) == request {
		return false, nil
	}
	err := last.replace(request)
	return err == nil, err
}

func (s *Stamp) replace(content string) error {
	if err := safefile.MakeOwned(filepath.Dir(s.path)); err != nil {
		return err
	}
	if err := s.remove(); err != nil {
		return err
	}
	return safefile.WriteNew(s.path, []byte(content))
}

func (s *Stamp) remove() error {
	if err := os.Remove(s.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

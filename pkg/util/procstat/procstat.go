// Package procstat reads proc_pid_stat(5) from a process's directory.
package procstat

import (
	"path/filepath"
	"strconv"

	"github.com/prometheus/procfs"
)

// Read parses the file stat in dir, whose name is a number. That is a PID, or the descriptor of an open directory in
// /proc/self/fd, which stays with its process if the PID is reused.
func Read(dir string) (procfs.ProcStat, error) {
	number, err := strconv.Atoi(filepath.Base(dir))
	if err != nil {
		return procfs.ProcStat{}, err
	}
	parent, err := procfs.NewFS(filepath.Dir(dir))
	if err != nil {
		return procfs.ProcStat{}, err
	}
	process, err := parent.Proc(number)
	if err != nil {
		return procfs.ProcStat{}, err
	}
	return process.Stat()
}

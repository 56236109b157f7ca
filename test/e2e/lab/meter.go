package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// meters is the directory in which each Python process of the real Nova has its count.
func (l *Lab) meters() string { return filepath.Join("/tmp/nova-evac-lab-"+l.name, "nova/meter") }

// Work returns how many dictionaries the running processes of Nova, placement and Keystone have created or changed, by
// the name of the process. It needs [Options.Meter]. Only a difference has a meaning, and only if no service was
// started or stopped in between: a fork begins with its parent's count. See test/lab/nova/py/meter.py.
func (l *Lab) Work() (map[string]int64, error) {
	files, err := os.ReadDir(l.meters())
	if err != nil {
		return nil, err
	}
	work := map[string]int64{}
	for _, file := range files {
		name, err := os.ReadFile(filepath.Join("/proc", file.Name(), "comm"))
		if err != nil {
			continue // it has ended
		}
		text, err := os.ReadFile(filepath.Join(l.meters(), file.Name()))
		if err != nil {
			return nil, err
		}
		if len(text) == 0 {
			continue // a fork that runs another program
		}
		count, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("the work of process %s: %w", file.Name(), err)
		}
		work[strings.TrimSpace(string(name))] += count
	}
	return work, nil
}

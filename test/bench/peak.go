package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// peakFile is where GNU time writes the program's peak memory. The kernel's figure for a child of this process would
// include this process's own memory.
type peakFile string

func peakFileIn(dir string) peakFile { return peakFile(filepath.Join(dir, "peak")) }

// command returns the command that runs the program with args, and fills the file.
func (f peakFile) command(args ...string) []string {
	return append([]string{"/usr/bin/time", "--quiet", "--format", "%M", "--output", string(f), program}, args...)
}

// read returns the last command's peak, in KiB.
func (f peakFile) read() (int64, error) {
	text, err := os.ReadFile(string(f))
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
}

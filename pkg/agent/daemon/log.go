package daemon

import (
	"fmt"
	"io"
	"log/syslog"
	"os"
	"path/filepath"
	"time"

	"github.com/sirupsen/logrus"
	logsyslog "github.com/sirupsen/logrus/hooks/syslog"
	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/agent/resource"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// NewLogger returns a logger that never blocks on out: if out stalls, lines are dropped and counted. flush waits
// until all lines are written, for one second at most.
func NewLogger(out io.Writer, verbose bool) (log *logrus.Logger, flush func()) {
	log = logrus.New()
	log.SetFormatter(&logrus.TextFormatter{DisableColors: true, FullTimestamp: true})
	log.SetLevel(level(verbose))
	lines := newOutputQueue(func(lost int64) {
		fmt.Fprintf(out, "time=%q level=warning msg=\"%d log lines were dropped: the log was blocked\"\n",
			time.Now().Format(time.RFC3339), lost)
	})
	log.SetOutput(writerFunc(func(line []byte) (int, error) {
		line = append([]byte(nil), line...) // logrus reuses the memory
		lines.add(func() { _, _ = out.Write(line) })
		return len(line), nil
	}))
	return log, lines.flush
}

// OpenLog returns the log of a supervisor process, which goes to standard error and to syslog and follows logrotate.
// Until closeLog is called, SIGHUP reopens the log file instead of ending the process.
func OpenLog(verbose bool) (log *logrus.Entry, closeLog func()) {
	logger, flush := NewLogger(newLogFile(), verbose)
	system := newSyslogHook()
	logger.AddHook(system)
	log = logrus.NewEntry(logger)
	stop := onSIGHUP(func() { log.Info("SIGHUP: the log continues in this file") })
	return log, func() {
		stop()
		system.lines.flush()
		flush()
	}
}

func level(verbose bool) logrus.Level {
	if verbose {
		return logrus.DebugLevel
	}
	return logrus.InfoLevel
}

// setVerbose changes the level of a logger in use, and logs the change.
func setVerbose(log *logrus.Logger, verbose bool) {
	if log.GetLevel() == level(verbose) {
		return
	}
	log.SetLevel(level(verbose))
	log.Infof("the log level is %s from now on", level(verbose))
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// syslogHook copies a logger's lines to syslog without blocking. If there is no syslog, it does nothing.
type syslogHook struct {
	lines *outputQueue
	hook  *logsyslog.SyslogHook // used in the outputQueue only
}

func newSyslogHook() *syslogHook {
	t := &syslogHook{}
	t.lines = newOutputQueue(func(lost int64) {
		if t.hook != nil {
			_ = t.hook.Writer.Warning(fmt.Sprintf("%d lines were dropped: syslog was blocked", lost))
		}
	})
	t.lines.add(func() {
		if hook, err := logsyslog.NewSyslogHook("", "", syslog.LOG_DAEMON|syslog.LOG_INFO, "nova-evac"); err == nil {
			t.hook = hook
		}
	})
	return t
}

func (*syslogHook) Levels() []logrus.Level { return logrus.AllLevels }

func (t *syslogHook) Fire(entry *logrus.Entry) error {
	line := entry.Dup() // logrus reuses the entry
	line.Level, line.Message = entry.Level, entry.Message
	t.lines.add(func() {
		if t.hook != nil {
			_ = t.hook.Fire(line)
		}
	})
	return nil
}

// logFile writes to standard error. If logrotate has moved the file behind it away, the next line opens a new file at
// the old path. SIGHUP logs a line, so it opens the new file as well.
type logFile struct{ path string }

// newLogFile finds the path of the file behind standard error. The path is empty for a terminal or a pipe.
func newLogFile() logFile {
	path, err := os.Readlink("/proc/self/fd/2")
	if err != nil || !filepath.IsAbs(path) {
		return logFile{}
	}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return logFile{}
	}
	return logFile{path}
}

// Write writes to the file that is at the path now.
func (l logFile) Write(line []byte) (int, error) {
	if err := l.follow(); err != nil {
		fmt.Fprintf(os.Stderr, "logging continues in the old file: %v\n", err)
	}
	return os.Stderr.Write(line)
}

// follow opens the path again if another file, or none, is there now. It replaces standard error itself, so that the
// text of a crash goes to the new file, too. Standard output moves with it if both were the same file.
func (l logFile) follow() error {
	if l.path == "" {
		return nil
	}
	named, err := os.Stat(l.path)
	if open, oerr := os.Stderr.Stat(); err == nil && oerr == nil && os.SameFile(named, open) {
		return nil
	}
	file, err := safefile.OpenAppend(l.path, resource.LogMode)
	if err != nil {
		return err
	}
	defer file.Close()
	replaced := []int{unix.Stderr}
	out, err := os.Stdout.Stat()
	if old, oerr := os.Stderr.Stat(); err == nil && oerr == nil && os.SameFile(out, old) {
		replaced = append(replaced, unix.Stdout)
	}
	for _, fd := range replaced {
		if err := unix.Dup3(int(file.Fd()), fd, 0); err != nil {
			return fmt.Errorf("open %s: %w", l.path, err)
		}
	}
	return nil
}

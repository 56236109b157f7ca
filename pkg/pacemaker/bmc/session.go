package bmc

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// session is a running 'ipmitool shell'. It logs in once, for all requests.
type session struct {
	ctx     context.Context
	command *exec.Cmd
	input   io.Writer
	output  *bufio.Scanner
}

const shellPrompt = "ipmitool> "

var errNoSession = errors.New("no session: the BMC is silent or busy, or refuses the login")

// openSession starts a session that ends with ctx at the latest. The caller must close it.
func (a access) openSession(ctx context.Context) (*session, error) {
	if a.options["ip"] == "" {
		return nil, errors.New("the fence device has no ip")
	}
	password, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer password.Close()
	go func() {
		defer writer.Close()
		fmt.Fprintln(writer, a.password) // if that fails, so does the login
	}()
	command := exec.CommandContext(ctx, "ipmitool", append(a.loginOptions("/dev/fd/3"), "shell")...)
	// readline must not write escape sequences, or follow anybody's key bindings.
	command.Env = append(a.environ(), "TERM=dumb", "INPUTRC=/dev/null")
	command.ExtraFiles = []*os.File{password}
	// After SIGINT, ipmitool logs out. A BMC has few sessions, and the fence agent is about to need one.
	command.Cancel, command.WaitDelay = func() error { return command.Process.Signal(os.Interrupt) }, time.Second
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGINT} // the shell outlives the end of its input
	input, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	s := &session{ctx: ctx, command: command, input: input, output: bufio.NewScanner(output)}
	s.output.Split(splitAtPrompts)
	s.output.Scan() // if the first prompt does not come, the first request fails
	return s, nil
}

func splitAtPrompts(data []byte, _ bool) (advance int, token []byte, err error) {
	if before, _, isFound := bytes.Cut(data, []byte(shellPrompt)); isFound {
		return len(before) + len(shellPrompt), before, nil
	}
	return 0, nil, nil
}

// askStorage is a storage.
func (s *session) askStorage(request ...byte) ([]byte, error) {
	if _, err := fmt.Fprintf(s.input, "raw 0x0a % #x\n", request); err != nil || !s.output.Scan() {
		return nil, fmt.Errorf("ipmitool: %w", cmp.Or(s.ctx.Err(), errNoSession))
	}
	return parseAnswer(s.output.Text()), nil
}

// answerLine matches a line of an answer, and not the echo of the request.
var answerLine = regexp.MustCompile(`(?m)^( [0-9a-f]{2})+$`)

func parseAnswer(output string) []byte {
	digits := strings.ReplaceAll(strings.Join(answerLine.FindAllString(output, -1), ""), " ", "")
	answer, _ := hex.DecodeString(digits) // answerLine admits only pairs of digits
	return answer
}

// close logs out, and waits for the program's end.
func (s *session) close() {
	fmt.Fprintln(s.input, "quit")
	if s.output.Err() != nil { // nobody reads its output any more, so it may never get to that line
		_ = s.command.Cancel()
	}
	_ = s.command.Wait() // its status is that of the last request
}

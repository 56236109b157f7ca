package main

import (
	"context"
	_ "embed"
	"fmt"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

const (
	password = "not-to-be-stored"
	// patience is how long a story waits for a step, which an old program may never take.
	patience = 100 * time.Second
	// sampling is the interval at which a site reads what is stored.
	sampling = 25 * time.Millisecond
)

// clusterXML is the CIB of a cluster before setup.
//
//go:embed cluster.xml
var clusterXML []byte

// site is a simulated cloud, a CIB in a file, and the program under record.
type site struct {
	name, program, dir string
	// usesCIB is true if the records are in the CIB, and false if they are in a file.
	usesCIB bool
	cloud   *novasim.Cloud
	api     *api.Server
	url     string
	running []*exec.Cmd
	// err is the first failure of the recorder itself.
	err error
	// kept has whole files to save, by name.
	kept map[string]string

	mu sync.Mutex
	// seen has each line that a file has ever had, by the file's name.
	seen map[string][]string
}

// play runs a story, and notes everything that is stored meanwhile.
func (s *site) play(story func(*site)) error {
	s.kept, s.seen = map[string]string{}, map[string][]string{}
	s.check(os.Mkdir(s.dir, 0o700))
	s.check(os.WriteFile(s.path("cib.xml"), clusterXML, 0o600))
	s.cloud = novasim.New(novasim.Config{
		Hosts:       []string{"compute-1", "compute-2", "compute-3", "compute-4", "compute-5"},
		RebuildTime: 2 * time.Second, GuestBootTime: 3 * time.Second, BootTime: 3 * time.Second,
		ReportInterval: time.Second, ServiceDownTime: 5 * time.Second, SyncDelay: time.Second, MoveTime: time.Hour,
	})
	s.api = api.New(s.cloud, api.Config{Password: password})
	server := httptest.NewServer(s.api)
	defer server.Close()
	s.url = server.URL
	ctx, stop := context.WithCancel(context.Background())
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(sampling) {
			s.sample()
		}
	})
	story(s)
	s.kill()
	stop()
	sampler.Wait()
	return s.err
}

func (s *site) check(err error) {
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("%s: %w", s.name, err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// read returns the lines of a file, or Nova's disabled_reasons after their hosts. A missing file has none.
func (s *site) read(name string) string {
	if name != reasons {
		text, _ := os.ReadFile(s.path(name))
		return string(text)
	}
	var lines strings.Builder
	for _, service := range s.cloud.Services() {
		if service.DisabledReason != "" {
			fmt.Fprintln(&lines, service.Host, service.DisabledReason)
		}
	}
	return lines.String()
}

func (s *site) sample() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range []string{records, windows, verifications, reasons} {
		for line := range strings.Lines(s.read(name)) {
			if !slices.Contains(s.seen[name], line) {
				s.seen[name] = append(s.seen[name], line)
			}
		}
	}
}

// await waits until a file matches a pattern. If it does not in time, the story goes on.
func (s *site) await(name, pattern string) {
	wanted := regexp.MustCompile(pattern)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(4 * sampling) {
		if wanted.MatchString(s.read(name)) {
			s.sample()
			return
		}
	}
	log.Printf("%s: %s never matched %q:\n%s", s.name, name, pattern, s.read(name))
}

// command returns a call of the program. Pacemaker's tools see the site's CIB, and those in its directory come first.
func (s *site) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Env = []string{"PATH=" + s.dir + ":" + systemPath, "HOME=" + s.dir, "CIB_file=" + s.path("cib.xml"),
		"OS_AUTH_URL=" + s.url + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=" + password, "OS_PROJECT_NAME=admin"}
	return cmd
}

// offers reports whether the program has a command, and the command's help has a word.
func (s *site) offers(command, word string) bool {
	out, err := s.command(context.Background(), command, "--help").CombinedOutput()
	return err == nil && strings.Contains(string(out), "nova-evac "+command) && strings.Contains(string(out), word)
}

// withStore returns a command's arguments with the options that select the site's store.
func (s *site) withStore(command string, args []string) []string {
	if s.usesCIB {
		return append([]string{command}, args...)
	}
	return append([]string{command, "--records", s.path(records)}, args...)
}

// run runs a command to its end. If it fails, the story goes on.
func (s *site) run(command string, args ...string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, err := s.command(ctx, s.withStore(command, args)...).CombinedOutput()
	if err != nil {
		log.Printf("%s: %s %q: %v\n%s", s.name, command, args, err, out)
	}
	s.sample()
}

// start starts a command, which runs until kill.
func (s *site) start(command string, args ...string) {
	cmd := s.command(context.Background(), s.withStore(command, args)...)
	cmd.Stderr = &strings.Builder{}
	err := cmd.Start()
	s.check(err)
	if err == nil {
		s.running = append(s.running, cmd)
	}
}

// kill ends all commands that were started.
func (s *site) kill() {
	for _, cmd := range s.running {
		_ = cmd.Process.Kill() // it may have ended
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() > 0 {
			log.Printf("%s: %q: %v\n%s", s.name, cmd.Args[1:], err, cmd.Stderr)
		}
	}
	s.running = nil
}

// supervise starts a supervisor with those of the options that the program has. Each option is --NAME=VALUE.
func (s *site) supervise(node string, options ...string) {
	options = slices.DeleteFunc(options, func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		return !s.offers("supervise", name)
	})
	s.start("supervise", append(options, "--node", node, "--state-dir", s.path(node), "--api-timeout", "10")...)
}

// hook calls the fence agent, as Pacemaker does after it has switched a host. Each option is NAME=VALUE.
func (s *site) hook(action, plug string, options ...string) {
	options = append(options, "action="+action, "plug="+plug,
		"auth_url="+s.url+"/v3", "username=admin", "password="+password, "tenant_name=admin")
	if !s.usesCIB {
		options = append(options, "records="+s.path(records))
	}
	cmd := s.command(context.Background(), "fence")
	cmd.Stdin = strings.NewReader(strings.Join(options, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		s.check(fmt.Errorf("call the hook: %w\n%s", err, out))
	}
	s.sample()
}

// power switches a host on or off, and calls the hook.
func (s *site) power(action, host string, options ...string) {
	s.change(host, novasim.HostChange{Power: action})
	s.hook(action, host, options...)
}

func (s *site) change(host string, change novasim.HostChange) {
	s.check(s.cloud.ChangeHost(host, change))
}

func (s *site) add(batches ...novasim.Batch) {
	for _, batch := range batches {
		_, err := s.cloud.AddInstances(batch)
		s.check(err)
	}
}

// keepJournal ends the supervisors, and keeps the whole journal of one.
func (s *site) keepJournal(node string) {
	s.kill()
	s.kept[filepath.Join("journals", s.name, "journal.jsonl")] = s.read(filepath.Join(node, "journal.jsonl"))
}

// Command novasim is a simulated OpenStack cloud for the demo, for development and
// for the tests on a real cluster: see packages novasim and novasim/api.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := app().RunContext(ctx, os.Args); err != nil {
		fmt.Fprintf(os.Stderr, "novasim: %v\n", err)
		os.Exit(1)
	}
}

func app() *cli.App {
	return &cli.App{
		Name: "novasim", Usage: "a simulated OpenStack cloud", HideHelpCommand: true, Action: serve,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "listen", Value: "127.0.0.1:0", Usage: "the `ADDRESS` to listen at"},
			&cli.StringFlag{Name: "hosts", Value: "compute-1,compute-2,compute-3,compute-4",
				Usage: "the compute hosts' `NAMES`"},
			&cli.StringSliceFlag{Name: "instances",
				Usage: fmt.Sprintf("`HOST=NUMBER[:DEFECT]` of instances on a host; may be repeated. The defects are %v", novasim.Defects)},
			&cli.DurationFlag{Name: "rebuild-time", Value: 3 * time.Second, Usage: "how long a rebuild takes"},
			&cli.IntFlag{Name: "rebuild-limit",
				Usage: "how many instances a host rebuilds at once, 0 for any number, as Nova does"},
			&cli.DurationFlag{Name: "migration-time", Usage: "how long a migration copies"},
			&cli.IntFlag{Name: "migration-limit", Value: 1,
				Usage: "how many live migrations a host runs at once, 0 for any number"},
			&cli.DurationFlag{Name: "schedule-time", Value: 100 * time.Millisecond,
				Usage: "how long the scheduler takes"},
			&cli.DurationFlag{Name: "claim-delay", Usage: "how long a destination takes before it touches anything"},
			&cli.DurationFlag{Name: "report-interval", Value: 10 * time.Second, Usage: "the pause between two heartbeats"},
			&cli.DurationFlag{Name: "service-down-time", Value: time.Minute,
				Usage: "after how long a silent service is down"},
			&cli.DurationFlag{Name: "boot-time", Usage: "how long a host boots until its nova-compute starts"},
			&cli.DurationFlag{Name: "reboot-time", Usage: "how long the hard reboot of an instance takes"},
			&cli.DurationFlag{Name: "guest-boot-time", Usage: "how long a guest boots before it first writes and sends"},
			&cli.StringSliceFlag{Name: "missing", Usage: "the `TYPE` of a service that the catalogue lacks: network, volumev3"},
			&cli.BoolFlag{Name: "resume-guests", Usage: "have hosts start their guests when they boot"},
			&cli.BoolFlag{Name: "start-wrapper", Usage: "hold nova-compute back while its host is forced down, as TripleO does"},
			&cli.BoolFlag{Name: "forces-up-unchecked", Usage: "clear forced_down before nova-compute has started, as before Xena"},
			&cli.BoolFlag{Name: "errs-after-rollback",
				Usage: "put an instance in error after the rollback of its live migration, as Nova 32.2 to 34 do"},
			&cli.DurationFlag{Name: "token-lifetime", Value: time.Hour, Usage: "how long a token is valid"},
			&cli.DurationFlag{Name: "latency", Usage: "how long every request takes"},
			&cli.StringFlag{Name: "max-microversion", Value: "2.93", Usage: "the highest that Nova speaks"},
			&cli.StringFlag{Name: "user", Value: "admin", Usage: "the administrator's `NAME`"},
			&cli.StringFlag{Name: "password", Value: "secret", Usage: "the administrator's password"},
			&cli.StringFlag{Name: "project", Value: "admin", Usage: "the administrator's project"},
			&cli.StringFlag{Name: "public-url",
				Usage: "the `URL` that the catalogue names, instead of the one that the client used"},
			&cli.Uint64Flag{Name: "seed", Value: 1, Usage: "of all that is random"},
			&cli.StringFlag{Name: "ready-file", Usage: "the `FILE` to write the cloud's URL to"},
			&cli.BoolFlag{Name: "verbose", Usage: "log every request"},
		},
	}
}

// config turns the flags into the configurations of the cloud and of its HTTP surface.
func config(c *cli.Context) (cloud novasim.Config, surface api.Config, err error) {
	cloud = novasim.Config{
		Hosts: strings.Split(c.String("hosts"), ","), ResumeGuests: c.Bool("resume-guests"), Seed: c.Uint64("seed"),
		RebuildTime: c.Duration("rebuild-time"), RebuildLimit: c.Int("rebuild-limit"),
		MoveTime: c.Duration("migration-time"), MigrationLimit: c.Int("migration-limit"),
		ScheduleTime: c.Duration("schedule-time"), ClaimDelay: c.Duration("claim-delay"),
		ReportInterval:  c.Duration("report-interval"),
		ServiceDownTime: c.Duration("service-down-time"), BootTime: c.Duration("boot-time"),
		GuestBootTime: c.Duration("guest-boot-time"), RebootTime: c.Duration("reboot-time"),
		StartWrapper: c.Bool("start-wrapper"), ForcesUpUnchecked: c.Bool("forces-up-unchecked"),
		ErrsAfterRollback: c.Bool("errs-after-rollback"),
	}
	surface = api.Config{
		TokenLifetime: c.Duration("token-lifetime"), Latency: c.Duration("latency"), Missing: c.StringSlice("missing"),
		MaxMicroversion: c.String("max-microversion"), PublicURL: c.String("public-url"), Seed: c.Uint64("seed"),
		User: c.String("user"), Password: c.String("password"), Project: c.String("project"),
	}
	for _, text := range c.StringSlice("instances") {
		host, number, _ := strings.Cut(text, "=")
		number, defect, _ := strings.Cut(number, ":")
		n, err := strconv.Atoi(number)
		if err != nil || n < 0 {
			return cloud, surface, fmt.Errorf("--instances %s: give HOST=NUMBER", text)
		}
		if !slices.Contains(cloud.Hosts, host) {
			return cloud, surface, fmt.Errorf("--instances %s: no host %s in --hosts", text, host)
		}
		if err := novasim.Defect(defect).Check(); err != nil {
			return cloud, surface, fmt.Errorf("--instances %s: %w", text, err)
		}
		if n > 0 {
			cloud.Instances = append(cloud.Instances, novasim.Batch{Host: host, Count: n, Defect: novasim.Defect(defect)})
		}
	}
	major, minor, _ := strings.Cut(surface.MaxMicroversion, ".")
	_, notNumber := strconv.ParseUint(minor, 10, 16)
	switch {
	case c.NArg() > 0:
		err = fmt.Errorf("%s: there are no arguments, only options", c.Args().First())
	case slices.Contains(cloud.Hosts, ""):
		err = fmt.Errorf("--hosts %q: a name is empty", c.String("hosts"))
	case major != "2" || notNumber != nil:
		err = fmt.Errorf("--max-microversion %s: give one like 2.93", surface.MaxMicroversion)
	}
	return cloud, surface, err
}

func serve(c *cli.Context) error {
	cloud, surface, err := config(c)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", c.String("listen"))
	if err != nil {
		return err
	}
	var handler http.Handler = api.New(novasim.New(cloud), surface)
	if c.Bool("verbose") {
		log := logrus.New()
		log.SetOutput(c.App.ErrWriter)
		handler = logged(handler, log)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	// Requests in flight are cut at once, as when a real cloud dies.
	stop := context.AfterFunc(c.Context, func() { _ = server.Close() })
	defer stop()
	url := "http://" + listener.Addr().String()
	fmt.Fprintln(c.App.Writer, url)
	if path := c.String("ready-file"); path != "" {
		if err := announce(path, url); err != nil {
			_ = listener.Close()
			return fmt.Errorf("--ready-file: %w", err)
		}
	}
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// announce writes a file in one step, so that no reader sees a part of it.
func announce(path, url string) error {
	if err := os.WriteFile(path+".tmp", []byte(url+"\n"), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

// logged writes a line for every request, even for one that is cut off.
func logged(handler http.Handler, log *logrus.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		seen := &seenStatus{ResponseWriter: w}
		defer func() {
			log.WithFields(logrus.Fields{"client": r.RemoteAddr, "agent": r.UserAgent(), "status": seen.status,
				"took": time.Since(start).Round(time.Millisecond)}).Infof("%s %s", r.Method, r.URL.RequestURI())
		}()
		handler.ServeHTTP(seen, r)
	})
}

// seenStatus remembers the HTTP status of the answer, 0 for none.
type seenStatus struct {
	http.ResponseWriter
	status int
}

func (s *seenStatus) WriteHeader(code int) {
	s.status = code
	s.ResponseWriter.WriteHeader(code)
}

func (s *seenStatus) Write(p []byte) (int, error) {
	if s.status == 0 {
		s.status = http.StatusOK
	}
	return s.ResponseWriter.Write(p)
}

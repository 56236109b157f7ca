package main

import (
	_ "embed" // for versionFile
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
)

// versionFile is the plain version in a release's tree. In any other tree it is the last release, with devSuffix.
//
//go:embed VERSION
var versionFile string

const devSuffix = "+dev"

func init() {
	module := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		module = info.Main.Version
	}
	version = versionOf(version, strings.TrimSpace(versionFile), module)
	// The default flag also takes -v, which means verbose in the fence agents.
	cli.VersionFlag = &cli.BoolFlag{Name: "version", Usage: "print the version", DisableDefaultText: true}
	cli.VersionPrinter = printVersion
}

// pseudoVersionSuffix matches the end of the version that Go assigns to an untagged commit: its time and hash.
var pseudoVersionSuffix = regexp.MustCompile(`[-.]([0-9]{14})-([0-9a-f]{12})(\+dirty)?$`)

// versionOf returns the version of a build: the one that the Makefile has set, if any. Otherwise tree, the content of
// VERSION, decides whether this is a release, and the module's version only identifies the commit.
// packaging/version.sh follows the same rules.
func versionOf(fromMakefile, tree, module string) string {
	release, isDev := strings.CutSuffix(tree, devSuffix)
	switch match := pseudoVersionSuffix.FindStringSubmatch(module); {
	case fromMakefile != "":
		return fromMakefile
	case !isDev && !strings.HasSuffix(module, "+dirty"):
		return release
	case match != nil:
		return release + "+" + match[1] + "." + match[2] + strings.Replace(match[3], "+", ".", 1)
	}
	return release + "+0.unknown"
}

func versionCommand() *cli.Command {
	return &cli.Command{
		Name:  "version",
		Usage: "print the version",
		Action: func(c *cli.Context) error {
			printVersion(c)
			return nil
		},
	}
}

func printVersion(c *cli.Context) { fmt.Fprintln(c.App.Writer, versionLine(version, commit, date)) }

// versionLine identifies the build. A build without git, such as one from a tarball, has no commit.
func versionLine(version, commit, date string) string {
	var details []string
	if commit != "" {
		details = append(details, "commit "+commit)
	}
	if day, ok := commitTime(date); ok {
		details = append(details, day.Format(time.RFC3339))
	}
	return fmt.Sprintf("nova-evac %s (%s)", version, strings.Join(append(details, runtime.Version()), ", "))
}

// commitTime parses the time of the commit that was built.
func commitTime(date string) (at time.Time, ok bool) {
	seconds, err := strconv.ParseInt(date, 10, 64)
	return time.Unix(seconds, 0).UTC(), err == nil
}

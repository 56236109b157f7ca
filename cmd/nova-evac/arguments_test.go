package main

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestEverySwitchTakesYesAndNo(t *testing.T) {
	for given, want := range map[string]string{
		"--spare-silent-hosts=no": "--spare-silent-hosts=false",
		"--patience=On --apply":   "--patience=true --apply",
		"--yes= --diff=maybe":     "--yes= --diff=maybe",
		"--save=no":               "--save=no",
		"--save --yes=no":         "--save --yes=no",
	} {
		args := optionsFirst([]*cli.Command{setupCommand()}, strings.Fields("nova-evac setup "+given))
		if got := strings.Join(args[2:], " "); got != want {
			t.Errorf("%s became %s, expected %s", given, got, want)
		}
	}
}

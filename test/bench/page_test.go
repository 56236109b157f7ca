package main

import (
	"os"
	"strings"
	"testing"
)

func TestResultsReplaceThoseOfBefore(t *testing.T) {
	got := updated("# Benchmarks\n\n| part | what |\n|---|---|\n| `agents` | monitor | 9 ms | 10 ms |\n| `nova` | a loop | 9 s | |\n\nText.\n",
		[]result{{"agents", "monitor", "3 ms", "10 ms"}, {"agents", "hook off", "5 ms", "150 ms"}, {"engine", "1,000 instances", "341 s", "350 s"},
			{"nova", "a loop", "8 s", ""}, {"nova", "its work", "9 million", ""}})
	const want = "# Benchmarks\n\n| part | what |\n|---|---|\n| `agents` | monitor | 3 ms | 10 ms |\n| `agents` | hook off | 5 ms | 150 ms |\n" +
		"| `nova` | a loop | 8 s |  |\n| `engine` | 1,000 instances | 341 s | 350 s |\n\nText.\n"
	if got != want {
		t.Errorf("%s", got)
	}
}

func TestThePageHasARowForEachPart(t *testing.T) {
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range order {
		if !strings.Contains(string(text), "\n| `"+part+"` | ") {
			t.Errorf("%s has no result of %s", page, part)
		}
	}
}

package main

import "testing"

func TestAddedWorkIsRelativeToTheCheaperLoop(t *testing.T) {
	of := func(work, apiWork int64) run { return run{work: work, apiWork: apiWork} }
	ours := [2]run{of(1080, 170), of(1100, 190)}
	for _, loop := range [][2]run{{of(1000, 100), of(1020, 110)}, {of(1020, 100), of(1000, 110)}} {
		rows := compareRuns(loop, [2]run{of(1030, 120), of(1040, 130)}, ours)
		if got := rows[1].measured; got != "2.0%" {
			t.Errorf("the loops differ by %s", got)
		}
		if got := rows[3].measured; got != "8.0% and 10.0%; in nova-api alone 7.0% and 9.0% of the loop's whole work" {
			t.Errorf("nova-evac adds %s", got)
		}
		if got := rows[5].measured; got != "3.0% and 4.0%; in nova-api alone 2.0% and 3.0% of the loop's whole work" {
			t.Errorf("the engine adds %s", got)
		}
	}
}

func TestCountByKind(t *testing.T) {
	const a, b = "6f0c1d52-7a3e-4b19-9c55-0e8d2f4a6b71", "d41b9e07-25c8-4f63-a1d0-73be5c9f8a24"
	for want, requests := range map[string][]string{
		"none":                                  nil,
		"2 GET /servers, 1 GET /servers/detail": {"GET /servers?host=a", "GET /servers/detail", "GET /servers?host=b"},
		"2 GET /servers/ID, 1 PUT /servers/ID":  {"PUT /servers/" + a, "GET /servers/" + a, "GET /servers/" + b},
	} {
		if got := countByKind(requests); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

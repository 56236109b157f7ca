package main

import "testing"

func TestAddedWorkIsRelativeToTheCheaperLoop(t *testing.T) {
	of := func(work, apiWork int64) run { return run{effort: effort{work: work, apiWork: apiWork}} }
	ours := [2]run{of(1080, 170), of(1100, 190)}
	for _, loop := range [][2]run{{of(1000, 100), of(1020, 110)}, {of(1020, 100), of(1000, 110)}} {
		rows := compareRuns(loop, ours)
		if got := rows[1].measured; got != "2.0%" {
			t.Errorf("the loops differ by %s", got)
		}
		if got := rows[3].measured; got != "8.0% and 10.0%; in nova-api alone 7.0% and 9.0% of the loop's whole work" {
			t.Errorf("nova-evac adds %s", got)
		}
	}
}

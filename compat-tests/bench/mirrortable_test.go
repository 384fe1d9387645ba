package main

import "testing"

func TestMirrorTable(t *testing.T) {
	r := &Results{}
	r.put(Measured{Scenario: mirrorCopy, Cells: []Cell{
		{Name: backlogCell, Rounds: []Round{{ours: {cpuPerGB: 2}, mirrorMaker: {cpuPerGB: 9}}}},
		{Name: slowLinkCell, Rounds: []Round{{ours: {rate: 60}}}},
	}})
	wantLines(t, readPage(t, reportOf(t, r), performancePage), "CPU s/GB | 2.00 | | not warm |", "more is better | 60.0 | | |")
	wantLines(t, summary(r, scenarios()), "| 2.00 | | not warm | a ratio of 0.2 |", "| 60.0 | | | a ratio of 2 |")
}

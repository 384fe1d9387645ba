package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

func TestParse(t *testing.T) {
	all := runner.Names(scenarios())
	for _, test := range []struct {
		line      string
		name      string
		scale     string
		scenarios []string
		save      bool
		alone     bool
	}{
		{"", "run", "quick", all, false, false},
		{"quick", "run", "quick", all, false, false},
		{"full", "run", "full", all, true, false},
		{"quick produce consume", "run", "quick", []string{"produce", "consume"}, false, false},
		{"latency", "run", "quick", []string{"latency"}, false, false},
		{"full memory", "run", "full", []string{"memory"}, true, false},
		{"full cluster", "run", "full", []string{"cluster-mix", "cluster-produce", "cluster-latency", "cluster-failover", "cluster-shutdown", "cluster-reassign", "cluster-move", "cluster-move-latency", "cluster-transactions", "cluster-memory"}, true, false},
		{"group", "run", "quick", []string{"group-commits", "group-members", "group-load", "group-assignment", "group-streams"}, false, false},
		{"quick --save relay", "run", "quick", []string{"relay-routes", "relay-half", "relay-timers", "relay-waiting", "relay-dedup"}, true, false},
		{"startup cluster-memory", "run", "quick", []string{"startup", "cluster-memory"}, false, false},
		{"quick --save startup", "run", "quick", []string{"startup"}, true, false},
		{"--without-kafka produce", "run", "quick", []string{"produce"}, false, true},
		{"produce --without-kafka", "run", "quick", []string{"produce"}, false, true},
		{"full outages --only kill --rounds 1 --without-kafka", "run", "full", []string{"outages"}, true, true},
		{"full produce --only lz4", "run", "full", []string{"produce"}, true, false},
		{"full scale --only controller --against b", "run", "full", []string{"scale"}, true, false},
		{"brokers brokers-simulated --brokers 6 --rounds 1", "run", "quick", []string{"brokers", "brokers-simulated"}, false, false},
		{"readme", "readme", "full",
			[]string{"outages", "startup", "memory", "latency", "cluster-mix", "produce", "many-clients", "queues"}, false, false},
		{"list", "list", "quick", nil, false, false},
		{"report", "report", "quick", nil, false, false},
		{"tables", "tables", "quick", all, false, false},
		{"tables latency group", "tables", "quick",
			[]string{"latency", "group-commits", "group-members", "group-load", "group-assignment", "group-streams"}, false, false},
		{"--help", "help", "", nil, false, false},
	} {
		c, err := parse(strings.Fields(test.line))
		if err != nil {
			t.Errorf("%q: %v", test.line, err)
			continue
		}
		if c.name != test.name || c.Scale.Name != test.scale || !slices.Equal(runner.Names(c.Scenarios),
			test.scenarios) || c.Save != test.save || c.WithoutKafka != test.alone {
			t.Errorf("%q was parsed as %s %s %v, save %v, without Kafka %v; want %+v", test.line, c.name, c.Scale.Name,
				runner.Names(c.Scenarios), c.Save, c.WithoutKafka, test)
		}
	}
	for line, want := range map[string]string{
		"quick prodce":             `there is no scenario "prodce"; there are produce, consume`,
		"readme --only lz4":        "readme takes no",
		"report produce":           `report takes no "produce"`,
		"tables prodce":            `there is no scenario "prodce"`,
		"produce full":             `there is no scenario "full"`,
		"--fast":                   "not defined: -fast",
		"--save --without-kafka":   "only runs with Kafka",
		"full --without-kafka":     "only runs with Kafka",
		"--save --against b":       "only runs with Kafka",
		"full outages --against b": "only runs with Kafka",
		"produce --rounds 2":       "only for the scenarios outages and brokers",
		"produce --brokers 6":      "only for the scenarios brokers and",
		"brokers --brokers 2":      "at least 3",
		"--only [ produce":         "--only",
		"produce quick --whatever": "not defined",
	} {
		if _, err := parse(strings.Fields(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want an error with %q", line, err, want)
		}
	}
}

func TestScenariosHaveDifferentNames(t *testing.T) {
	all := runner.Names(scenarios())
	slices.Sort(all)
	if len(slices.Compact(slices.Clone(all))) != len(all) {
		t.Errorf("two scenarios have the same name: %v", all)
	}
}

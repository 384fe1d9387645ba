package seeds

import "testing"

func TestRepeatCommandNamesThePackageOfTheTest(t *testing.T) {
	const want = "GRACCHUS_RACE_ALL=1 GRACCHUS_CLUSTER_FROM=7 GRACCHUS_CLUSTER_SEEDS=1 go test -race -run '^TestFaults$' ./internal/testkit/seeds"
	if got := RepeatCluster("TestFaults/7", 7); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

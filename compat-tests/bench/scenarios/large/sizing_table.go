package large

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// SizingTable returns the figures of the scenario scale that help to size a cluster.
func SizingTable(m results.Measured) string {
	z := runner.Scales()["full"].Large
	of := func(name, value string) string {
		_, text := scaleRow{name: name, value: value}.measured(m, results.Ours)
		return text
	}
	var rows [][]string
	for _, row := range []struct{ title, what, value string }{
		{"The controller's peak memory: MB", takeOver, results.Peak},
		{"Another broker takes over as the controller, and informs all brokers: s", takeOver, untilInformed},
		{"A new controller informs brokers that know nothing: s", newController, untilInformed},
		{"A broker crashes, and all others learn the new leaders: s", lightCrash, untilInformed},
		{"ZooKeeper's live heap: MB", zooKeeperSize, zooKeeperHeap},
		{"A broker with 1 GiB joins, its peak memory: MB", smallJoins, results.Peak},
		{"`gracchus doctor`: s", largeDoctor, wallSeconds},
		{"The same, its peak memory: MB", largeDoctor, results.Peak},
		{"`gracchus backup`: s", largeBackup, wallSeconds},
	} {
		smaller, larger := lightCase(row.what, z.Light, light.LikeGracchus), lightCase(row.what, largestLight(z), light.LikeGracchus)
		rows = append(rows, []string{row.title, of(smaller, row.value), of(larger, row.value)})
	}
	lightBrokers := format.Table("lrr",
		[]string{"Partitions on 200 brokers", format.Counted(z.Light.Partitions), format.Counted(largestLight(z).Partitions)}, rows)

	replicated, groups := replicatedCase(z.Replicated), groupsCase(z.Groups)
	realBrokers := format.Table("lr", []string{"Three real brokers", "The busiest one"}, [][]string{
		{format.Counted(z.Replicated) + " empty partitions with three replicas, memory: MB", of(replicated, results.Resident)},
		{"The same, peak memory when the controller crashes: MB", of(replicated, peakAfterCrash)},
		{"The same, time until the others lead: s", of(replicated, results.LeadersMoved)},
		{format.Counted(z.Groups) + " idle groups, memory: MB", of(groups, results.Resident)},
		{"The same, processor time: % of a core", of(groups, results.CoreShare)},
	})
	return lightBrokers + "\n" + realBrokers + "\nThe figures come from these machines:\n\n" + results.MachinesOf(m)
}

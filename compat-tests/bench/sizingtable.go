package main

// sizingTable returns the figures of the scenario scale that help to size a cluster.
func sizingTable(m Measured) string {
	z := scales()["full"].large
	of := func(name, value string) string {
		_, text := scaleRow{name: name, value: value}.measured(m, ours)
		return text
	}
	var rows [][]string
	for _, row := range []struct{ title, what, value string }{
		{"The controller's peak memory: MB", takeOver, peak},
		{"Another broker takes over as the controller, and informs all brokers: s", takeOver, untilInformed},
		{"A new controller informs brokers that know nothing: s", newController, untilInformed},
		{"A broker crashes, and all others learn the new leaders: s", lightCrash, untilInformed},
		{"ZooKeeper's live heap: MB", zooKeeperSize, zooKeeperHeap},
		{"A broker with 1 GiB joins, its peak memory: MB", smallJoins, peak},
		{"`gracchus doctor`: s", largeDoctor, wallSeconds},
		{"The same, its peak memory: MB", largeDoctor, peak},
		{"`gracchus backup`: s", largeBackup, wallSeconds},
	} {
		smaller, larger := lightCase(row.what, z.light, likeGracchus), lightCase(row.what, z.largest(), likeGracchus)
		rows = append(rows, []string{row.title, of(smaller, row.value), of(larger, row.value)})
	}
	light := table("lrr", []string{"Partitions on 200 brokers", counted(z.light.partitions), counted(z.largest().partitions)}, rows)

	replicated, groups := replicatedCase(z.replicated), groupsCase(z.groups)
	realBrokers := table("lr", []string{"Three real brokers", "The busiest one"}, [][]string{
		{counted(z.replicated) + " empty partitions with three replicas, memory: MB", of(replicated, resident)},
		{"The same, peak memory when the controller crashes: MB", of(replicated, peakAfterCrash)},
		{"The same, time until the others lead: s", of(replicated, leadersMoved)},
		{counted(z.groups) + " idle groups, memory: MB", of(groups, resident)},
		{"The same, processor time: % of a core", of(groups, coreShare)},
	})
	return light + "\n" + realBrokers + "\nThe figures come from these machines:\n\n" + machinesOf(m)
}

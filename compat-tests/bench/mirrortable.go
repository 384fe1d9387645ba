package main

import "slices"

var mirrorColumns = []string{"", "Gracchus", "MirrorMaker 2 and Kafka 4.3.1", "Ratio (range)"}

// mirrorTable returns the stored figures of mirrors for the performance page.
func mirrorTable(r *Results) string {
	rows := mirrorRows(r)
	if len(rows) == 0 {
		return "No stored run measures mirrors.\n"
	}
	for i, row := range rows {
		rows[i] = row[:len(mirrorColumns)]
	}
	return table("lrrr", mirrorColumns, rows)
}

// mirrorAims returns the same figures beside their aims.
func mirrorAims(r *Results) string {
	rows := mirrorRows(r)
	if len(rows) == 0 {
		return ""
	}
	return table("lrrrl", slices.Concat(mirrorColumns, []string{"Aim"}), rows) + "\n"
}

// mirrorRows returns the measured rows. Each ends with its aim.
func mirrorRows(r *Results) (rows [][]string) {
	all := comparisons(r, []scenario{{name: mirrorCopy}, {name: mirrorIdle}})
	for _, row := range []struct {
		what, aim string
		figure
	}{
		{"a backlog with lz4: CPU s/GB", "a ratio of 0.2", figure{mirrorCopy, backlogCell, cpuPerGB}},
		{"2,000 records a second, from a producer there to a consumer here: p99, ms", "20", figure{mirrorCopy, latencyCell, p99}},
		{"a round trip of 50 ms, one partition: MB/s, more is better", "a ratio of 2", figure{mirrorCopy, slowLinkCell, rate}},
		{"1,000 idle partitions: % of a core", "", figure{mirrorIdle, fewIdleCell, coreShare}},
		{"10,000 idle partitions: % of a core", "5, and ten times the row above", figure{mirrorIdle, manyIdleCell, coreShare}},
		{"the target's own producers: p99, ms", "", figure{mirrorCopy, firstCopyCell, quietP99}},
		{"the same during a first copy", "twice the row above", figure{mirrorCopy, firstCopyCell, p99}},
		{"that copy: MB/s, more is better", "", figure{mirrorCopy, firstCopyCell, choreSpeed}},
	} {
		if i := slices.IndexFunc(all, func(c comparison) bool { return c.figure == row.figure }); i >= 0 {
			rows = append(rows, slices.Concat([]string{row.what}, all[i].columns(), []string{row.aim}))
		}
	}
	return rows
}

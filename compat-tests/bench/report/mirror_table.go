package report

import (
	"slices"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/mirrors"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

var mirrorColumns = []string{"", "Gracchus", "MirrorMaker 2 and Kafka 4.3.1", "Ratio (range)"}

// mirrorTable returns the stored figures of mirrors for the performance page.
func mirrorTable(r *results.Results) string {
	rows := mirrorRows(r)
	if len(rows) == 0 {
		return "No stored run measures mirrors.\n"
	}
	for i, row := range rows {
		rows[i] = row[:len(mirrorColumns)]
	}
	return format.Table("lrrr", mirrorColumns, rows)
}

// mirrorAims returns the same figures beside their aims.
func mirrorAims(r *results.Results) string {
	rows := mirrorRows(r)
	if len(rows) == 0 {
		return ""
	}
	return format.Table("lrrrl", slices.Concat(mirrorColumns, []string{"Aim"}), rows) + "\n"
}

// mirrorRows returns the measured rows. Each ends with its aim.
func mirrorRows(r *results.Results) (rows [][]string) {
	all := comparisons(r, mirrors.CopyName, mirrors.IdleName)
	for _, row := range []struct {
		what, aim string
		figure
	}{
		{"a backlog with lz4: CPU s/GB", "a ratio of 0.2", figure{mirrors.CopyName, mirrors.BacklogCell, results.CPUPerGB}},
		{"2,000 records a second, from a producer there to a consumer here: p99, ms", "20",
			figure{mirrors.CopyName, workload.LatencyCell, results.P99}},
		{"a round trip of 50 ms, one partition: MB/s, more is better", "a ratio of 2", figure{mirrors.CopyName, mirrors.SlowLinkCell, results.Rate}},
		{"1,000 idle partitions: % of a core", "", figure{mirrors.IdleName, mirrors.FewIdleCell, results.CoreShare}},
		{"10,000 idle partitions: % of a core", "5, and ten times the row above", figure{mirrors.IdleName, mirrors.ManyIdleCell, results.CoreShare}},
		{"the target's own producers: p99, ms", "", figure{mirrors.CopyName, mirrors.FirstCopyCell, results.QuietP99}},
		{"the same during a first copy", "twice the row above", figure{mirrors.CopyName, mirrors.FirstCopyCell, results.P99}},
		{"that copy: MB/s, more is better", "", figure{mirrors.CopyName, mirrors.FirstCopyCell, results.WorkRate}},
	} {
		if i := slices.IndexFunc(all, func(c comparison) bool { return c.figure == row.figure }); i >= 0 {
			rows = append(rows, slices.Concat([]string{row.what}, all[i].columns(), []string{row.aim}))
		}
	}
	return rows
}

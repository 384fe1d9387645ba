package large

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// scaleRow is a figure of the scenario scale, with its aim if it has one.
type scaleRow struct {
	name, value string // the case and its value
	base        string // if it is set, the figure is the ratio to this case
	limit       float64
	aim         aimKind
}

type aimKind int

const (
	noAim aimKind = iota
	atMost
	// nearQuiet is met up to limit times the quiet p99, or below Kafka's figure.
	nearQuiet
)

func shown(name string, values ...string) (rows []scaleRow) {
	for _, value := range values {
		rows = append(rows, scaleRow{name: name, value: value})
	}
	return rows
}

func limited(name, value string, limit float64) scaleRow {
	return scaleRow{name: name, value: value, limit: limit, aim: atMost}
}

// growth limits the ratios of some values between two cases.
func growth(name, base string, limit float64, values ...string) (rows []scaleRow) {
	for _, value := range values {
		rows = append(rows, scaleRow{name: name, value: value, base: base, limit: limit, aim: atMost})
	}
	return rows
}

// tenfoldCost is how much more ten times the size may cost.
const tenfoldCost = 12

type scaleSection struct {
	title string
	rows  []scaleRow
}

func scaleSections(s runner.Scale) []scaleSection {
	z := s.Large
	return []scaleSection{
		{"The controller", controllerRows(z)},
		{"Real brokers", brokerRows(s)},
		{"A producer beside other clients", producerRows(z)},
		{"The tools", toolRows(z)},
		{"Ten times the size", tenfoldRows(z)},
		{"ZooKeeper", zooKeeperRows(z)},
	}
}

func controllerRows(z runner.LargeSizes) (rows []scaleRow) {
	const memoryMB, seconds, larger = 600, 10, 5
	for i, size := range []light.Size{z.Light, largestLight(z)} {
		times := []float64{1, larger}[i]
		for _, name := range []string{
			lightCase(newController, size, light.LikeKafka), lightCase(newController, size, light.LikeGracchus),
			lightCase(takeOver, size, light.LikeGracchus),
		} {
			rows = append(rows, limited(name, results.Peak, times*memoryMB), limited(name, results.CPUSeconds, times*seconds))
			rows = append(rows, shown(name, untilInformed, sentMB)...)
		}
		for _, kind := range []light.Kind{light.LikeKafka, light.LikeGracchus} {
			rows = append(rows, shown(lightCase(lightCrash, size, kind), results.CPUSeconds, untilInformed)...)
		}
	}
	for _, size := range []light.Size{fewerPartitions(z), fewerBrokers(z)} { // Kafka may manage only these
		rows = append(rows, shown(lightCase(newController, size, light.LikeKafka), results.Peak, results.CPUSeconds)...)
	}
	return append(rows, shown(deletionCase(z.Deletions), deletionKB, deletionAloneKB)...)
}

func brokerRows(s runner.Scale) (rows []scaleRow) {
	const containerMB = 1 << 30 / 1e6
	z := s.Large
	for _, kind := range []light.Kind{light.LikeGracchus, light.LikeKafka} {
		joins := lightCase(smallJoins, largestLight(z), kind)
		rows = append(rows, limited(joins, results.Peak, containerMB), scaleRow{name: joins, value: results.UntilReady})
	}
	replicated, groups := replicatedCase(z.Replicated), groupsCase(z.Groups)
	return slices.Concat(rows,
		shown(lightCase(takeOver, largestLight(z), light.LikeGracchus), smallGetsMB),
		[]scaleRow{limited(replicated, results.Resident, 600), limited(replicated, results.LeadersMoved, 10)},
		shown(replicated, results.Peak, peakAfterCrash, results.CoreShare, filesOfReplica),
		[]scaleRow{limited(rareProbesCase(z.Groups), results.CoreShare, 0.5), limited(groups, results.CoreShare, 0.5)},
		shown(groups, results.Resident, creationCPU),
		shown(connectionsCase(s), results.GrownPerConnection),
	)
}

func producerRows(z runner.LargeSizes) (rows []scaleRow) {
	for _, l := range sideLoads(z) {
		name := l.caseName(l.clients)
		rows = append(rows, scaleRow{name: name, value: results.P99, limit: 3, aim: nearQuiet})
		if l.scrapes {
			rows = append(rows, limited(name, missingLags, 0))
		} else {
			rows = append(rows, shown(l.caseName(10*l.clients), results.P99)...)
		}
	}
	return rows
}

func toolRows(z runner.LargeSizes) []scaleRow {
	rows := []scaleRow{limited(exportCase(z.ACLs), results.Peak, 100), limited(backupCase(z.BackedUp), zooKeeperRequests, 1000)}
	for _, tool := range []string{largeDoctor, largeBalance, largeBackup} {
		rows = append(rows, shown(lightCase(tool, largestLight(z), light.LikeGracchus), wallSeconds, results.Peak)...)
	}
	return rows
}

func tenfoldRows(z runner.LargeSizes) (rows []scaleRow) {
	for _, kind := range []light.Kind{light.LikeKafka, light.LikeGracchus} {
		for _, tenth := range []light.Size{fewerPartitions(z), fewerBrokers(z)} {
			name, base := lightCase(newController, z.Light, kind), lightCase(newController, tenth, kind)
			rows = append(rows, growth(name, base, tenfoldCost, results.Peak, results.CPUSeconds)...)
		}
	}
	rows = slices.Concat(rows,
		growth(replicatedCase(z.Replicated), replicatedCase(z.Replicated/10), tenfoldCost, results.Resident, creationCPU, results.LeadersMoved),
		growth(groupsCase(z.Groups), groupsCase(z.Groups/10), tenfoldCost, results.Resident, creationCPU, results.CoreShare),
		growth(exportCase(z.ACLs), exportCase(z.ACLs/10), tenfoldCost, results.CPUSeconds),
	)
	for _, l := range sideLoads(z) {
		rows = append(rows, growth(l.caseName(10*l.clients), l.caseName(l.clients), tenfoldCost, results.CoreShare)...)
	}
	return rows
}

func zooKeeperRows(z runner.LargeSizes) (rows []scaleRow) {
	for _, size := range []light.Size{z.Light, largestLight(z)} {
		rows = append(rows, shown(lightCase(zooKeeperSize, size, light.LikeGracchus), znodeCount, zooKeeperHeap, largestZnode, largestList)...)
	}
	return rows
}

// measured returns the figure of a subject, or NaN and the text that stands for it.
func (r scaleRow) measured(m results.Measured, subject string) (float64, string) {
	if r.base != "" {
		large, text := scaleRow{name: r.name, value: r.value}.measured(m, subject)
		small, _ := scaleRow{name: r.base, value: r.value}.measured(m, subject)
		if math.IsNaN(large) {
			return large, text
		}
		return large / small, format.Ratio(large / small)
	}
	c := m.Cell(scaleCell(r.name, subject))
	switch {
	case c.Failed != "":
		return math.NaN(), "failed"
	case len(c.Rounds) > 0 && !c.Counts(subject, nil):
		return math.NaN(), results.NotWarm
	}
	v := c.Median(subject, r.value)
	return v, amount(v)
}

// amount is number without the zeros of a whole one.
func amount(v float64) string {
	if v == math.Trunc(v) && !math.IsInf(v, 0) {
		return format.Counted(int(v))
	}
	return format.Number(v)
}

// judge returns the aim, and whether Gracchus meets it.
func (r scaleRow) judge(m results.Measured) (aim, verdict string) {
	if r.aim == noAim {
		return "", ""
	}
	limit, peer := r.limit, math.NaN()
	if r.aim == nearQuiet {
		limit *= m.Cell(scaleCell(r.name, results.Ours)).Median(results.Ours, results.QuietP99)
		peer, _ = r.measured(m, results.Kafka)
	}
	switch v, text := r.measured(m, results.Ours); {
	case text == format.Missing:
		return amount(limit), ""
	case v <= limit:
		return amount(limit), "met"
	case v < peer:
		return amount(limit), "met: below Kafka's"
	}
	return amount(limit), results.Missed
}

// scaleTables returns the results that were measured at a scale, with their aims.
func scaleTables(m results.Measured, s runner.Scale) string {
	m.Cells = slices.DeleteFunc(slices.Clone(m.Cells), func(c results.Cell) bool { return c.Run.Scale != s.Name })
	if len(m.Cells) == 0 {
		return fmt.Sprintf("No run of `scripts/bench %s scale` is stored.\n", s.Name)
	}
	var text string
	for _, section := range scaleSections(s) {
		text += section.table(m)
	}
	text += fmt.Sprintf("- The aim of a p99 is three times that of the quiet cluster. It is also met below Kafka's.\n"+
		"- Kafka has %d GiB of heap as the controller, and %d GiB for each of three brokers.\n", controllerHeapGiB, sideHeapGiB)
	for _, c := range m.Cells {
		if c.Failed != "" {
			text += "- " + scaleLine(c) + "\n"
		}
	}
	return text + results.CellMachines(m)
}

// table leaves out the rows and the subjects without figures.
func (s scaleSection) table(m results.Measured) string {
	has := func(r scaleRow, subject string) bool { return len(m.Cell(scaleCell(r.name, subject)).Rounds) > 0 }
	subjects := slices.DeleteFunc([]string{results.Ours, results.Kafka, results.Earlier}, func(subject string) bool {
		return !slices.ContainsFunc(s.rows, func(r scaleRow) bool { return has(r, subject) })
	})
	header := []string{s.title, "Figure"}
	for _, subject := range subjects {
		header = append(header, results.BrokerNames[subject])
	}
	var rows [][]string
	last := ""
	for _, r := range s.rows {
		if !slices.ContainsFunc(subjects, func(subject string) bool { return has(r, subject) }) {
			continue
		}
		row := []string{r.title(), r.value}
		if row[0] == last {
			row[0] = ""
		}
		last = r.title()
		for _, subject := range subjects {
			_, text := r.measured(m, subject)
			row = append(row, text)
		}
		aim, verdict := r.judge(m)
		rows = append(rows, append(row, aim, verdict))
	}
	if len(rows) == 0 {
		return ""
	}
	return format.Table("ll"+strings.Repeat("r", len(subjects)+1)+"l", append(header, "Aim", ""), rows) + "\n"
}

// title names the case. For a ratio, it adds the number in which the smaller case differs.
func (r scaleRow) title() string {
	if r.base == "" {
		return r.name
	}
	words, smaller := strings.Fields(r.name), strings.Fields(r.base)
	for i := range words {
		if words[i] != smaller[i] {
			words[i] += " ÷ " + smaller[i]
		}
	}
	return strings.Join(words, " ")
}

// Summary returns all figures, and then the tables.
func Summary(m results.Measured) (text string) {
	for _, c := range m.Cells {
		text += "- " + scaleLine(c) + "\n"
	}
	return text + "\n" + scaleTables(m, runner.Scales()[m.Run.Scale])
}

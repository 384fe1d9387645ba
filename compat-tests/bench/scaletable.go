package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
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

func scaleSections(s scale) []scaleSection {
	z := s.large
	return []scaleSection{
		{"The controller", controllerRows(z)},
		{"Real brokers", brokerRows(s)},
		{"A producer beside other clients", producerRows(z)},
		{"The tools", toolRows(z)},
		{"Ten times the size", tenfoldRows(z)},
		{"ZooKeeper", zooKeeperRows(z)},
	}
}

func controllerRows(z largeSizes) (rows []scaleRow) {
	const memoryMB, seconds, larger = 600, 10, 5
	for i, size := range []lightSize{z.light, z.largest()} {
		times := []float64{1, larger}[i]
		for _, name := range []string{
			lightCase(newController, size, likeKafka), lightCase(newController, size, likeGracchus), lightCase(takeOver, size, likeGracchus),
		} {
			rows = append(rows, limited(name, peak, times*memoryMB), limited(name, cpuSeconds, times*seconds))
			rows = append(rows, shown(name, untilInformed, sentMB)...)
		}
		for _, kind := range []lightKind{likeKafka, likeGracchus} {
			rows = append(rows, shown(lightCase(lightCrash, size, kind), cpuSeconds, untilInformed)...)
		}
	}
	for _, size := range []lightSize{z.fewerPartitions(), z.fewerBrokers()} { // Kafka may manage only these
		rows = append(rows, shown(lightCase(newController, size, likeKafka), peak, cpuSeconds)...)
	}
	return append(rows, shown(deletionCase(z.deletions), deletionKB, deletionAloneKB)...)
}

func brokerRows(s scale) (rows []scaleRow) {
	const containerMB = 1 << 30 / 1e6
	z := s.large
	for _, kind := range []lightKind{likeGracchus, likeKafka} {
		joins := lightCase(smallJoins, z.largest(), kind)
		rows = append(rows, limited(joins, peak, containerMB), scaleRow{name: joins, value: untilReady})
	}
	replicated, groups := replicatedCase(z.replicated), groupsCase(z.groups)
	return slices.Concat(rows,
		shown(lightCase(takeOver, z.largest(), likeGracchus), smallGetsMB),
		[]scaleRow{limited(replicated, resident, 600), limited(replicated, leadersMoved, 10)},
		shown(replicated, peak, peakAfterCrash, coreShare, filesOfReplica),
		[]scaleRow{limited(rareProbesCase(z.groups), coreShare, 0.5), limited(groups, coreShare, 0.5)},
		shown(groups, resident, creationCPU),
		shown(connectionsCase(s), grownPerConnection),
	)
}

func producerRows(z largeSizes) (rows []scaleRow) {
	for _, l := range z.sideLoads() {
		name := l.caseName(l.clients)
		rows = append(rows, scaleRow{name: name, value: p99, limit: 3, aim: nearQuiet})
		if l.scrapes {
			rows = append(rows, limited(name, missingLags, 0))
		} else {
			rows = append(rows, shown(l.caseName(10*l.clients), p99)...)
		}
	}
	return rows
}

func toolRows(z largeSizes) []scaleRow {
	rows := []scaleRow{limited(exportCase(z.acls), peak, 100), limited(backupCase(z.backedUp), zooKeeperRequests, 1000)}
	for _, tool := range []string{largeDoctor, largeBalance, largeBackup} {
		rows = append(rows, shown(lightCase(tool, z.largest(), likeGracchus), wallSeconds, peak)...)
	}
	return rows
}

func tenfoldRows(z largeSizes) (rows []scaleRow) {
	for _, kind := range []lightKind{likeKafka, likeGracchus} {
		for _, tenth := range []lightSize{z.fewerPartitions(), z.fewerBrokers()} {
			name, base := lightCase(newController, z.light, kind), lightCase(newController, tenth, kind)
			rows = append(rows, growth(name, base, tenfoldCost, peak, cpuSeconds)...)
		}
	}
	rows = slices.Concat(rows,
		growth(replicatedCase(z.replicated), replicatedCase(z.replicated/10), tenfoldCost, resident, creationCPU, leadersMoved),
		growth(groupsCase(z.groups), groupsCase(z.groups/10), tenfoldCost, resident, creationCPU, coreShare),
		growth(exportCase(z.acls), exportCase(z.acls/10), tenfoldCost, cpuSeconds),
	)
	for _, l := range z.sideLoads() {
		rows = append(rows, growth(l.caseName(10*l.clients), l.caseName(l.clients), tenfoldCost, coreShare)...)
	}
	return rows
}

func zooKeeperRows(z largeSizes) (rows []scaleRow) {
	for _, size := range []lightSize{z.light, z.largest()} {
		rows = append(rows, shown(lightCase(zooKeeperSize, size, likeGracchus), znodeCount, zooKeeperHeap, largestZnode, largestList)...)
	}
	return rows
}

// measured returns the figure of a subject, or NaN and the text that stands for it.
func (r scaleRow) measured(m Measured, subject string) (float64, string) {
	if r.base != "" {
		large, text := scaleRow{name: r.name, value: r.value}.measured(m, subject)
		small, _ := scaleRow{name: r.base, value: r.value}.measured(m, subject)
		if math.IsNaN(large) {
			return large, text
		}
		return large / small, ratio(large / small)
	}
	c := m.cell(scaleCell(r.name, subject))
	switch {
	case c.Failed != "":
		return math.NaN(), "failed"
	case len(c.Rounds) > 0 && !c.counts(subject, nil):
		return math.NaN(), notWarm
	}
	v := c.median(subject, r.value)
	return v, amount(v)
}

// amount is number without the zeros of a whole one.
func amount(v float64) string {
	if v == math.Trunc(v) && !math.IsInf(v, 0) {
		return counted(int(v))
	}
	return number(v)
}

// judge returns the aim, and whether Gracchus meets it.
func (r scaleRow) judge(m Measured) (aim, verdict string) {
	if r.aim == noAim {
		return "", ""
	}
	limit, peer := r.limit, math.NaN()
	if r.aim == nearQuiet {
		limit *= m.cell(scaleCell(r.name, ours)).median(ours, quietP99)
		peer, _ = r.measured(m, kafka)
	}
	switch v, text := r.measured(m, ours); {
	case text == missing:
		return amount(limit), ""
	case v <= limit:
		return amount(limit), "met"
	case v < peer:
		return amount(limit), "met: below Kafka's"
	}
	return amount(limit), missed
}

// scaleTables returns the results that were measured at a scale, with their aims.
func scaleTables(m Measured, s scale) string {
	m.Cells = slices.DeleteFunc(slices.Clone(m.Cells), func(c Cell) bool { return c.Run.Scale != s.name })
	if len(m.Cells) == 0 {
		return fmt.Sprintf("No run of `scripts/bench %s scale` is stored.\n", s.name)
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
	return text + cellMachines(m)
}

// table leaves out the rows and the subjects without figures.
func (s scaleSection) table(m Measured) string {
	has := func(r scaleRow, subject string) bool { return len(m.cell(scaleCell(r.name, subject)).Rounds) > 0 }
	subjects := slices.DeleteFunc([]string{ours, kafka, earlier}, func(subject string) bool {
		return !slices.ContainsFunc(s.rows, func(r scaleRow) bool { return has(r, subject) })
	})
	header := []string{s.title, "Figure"}
	for _, subject := range subjects {
		header = append(header, brokerNames[subject])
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
	return table("ll"+strings.Repeat("r", len(subjects)+1)+"l", append(header, "Aim", ""), rows) + "\n"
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

// scaleSummary returns all figures, and then the tables.
func scaleSummary(m Measured) (text string) {
	for _, c := range m.Cells {
		text += "- " + scaleLine(c) + "\n"
	}
	return text + "\n" + scaleTables(m, scales()[m.Run.Scale])
}

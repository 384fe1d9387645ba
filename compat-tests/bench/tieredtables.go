package main

// tieredRow is one value of the scenario tiered. Kafka's figure counts only if it was warm in these transfers.
type tieredRow struct {
	what, cell, value string
	warm              []transfer
}

func tieredRows() []tieredRow {
	up, down, both := []transfer{uploading}, []transfer{remoteReading}, []transfer{uploading, remoteReading}
	return []tieredRow{
		{"upload: CPU s/GB", copyCell, uploading.cpu(), up},
		{"upload: the JVM's compilers, % of its time", copyCell, uploading.compilers(), nil},
		{"remote read: CPU s/GB", copyCell, remoteReading.cpu(), down},
		{"remote read: MB/s", copyCell, remoteReading.rate(), down},
		{"remote read: the JVM's compilers, % of its time", copyCell, remoteReading.compilers(), nil},
		{"50 partitions, 100 ms of delay: MB/s", slowStoreCell, rate, nil}, // it is mostly waiting
		{"the same for the second half of the records", slowStoreCell, lateRate, down},
		{"resident until then, at most: MB", slowStoreCell, tieredPeak, nil},
		{"p99 of a produce when quiet, ms", busyTierCell, quietP99, both},
		{"the same during an upload and a remote read", busyTierCell, p99, both},
		{"the faster of these two transfers: MB/s", busyTierCell, choreSpeed, both},
		{"start with 100,000 remote segments: s", fewRemoteCell, untilLoaded, nil},
		{"the same with a million", manyRemoteCell, untilLoaded, nil},
		{"resident with 100,000, at most: MB", fewRemoteCell, tieredPeak, nil},
		{"the same with a million", manyRemoteCell, tieredPeak, nil},
		{"resident when idle without tiered storage: MB", untieredCell, resident, nil},
		{"the same without the pages of the program file", untieredCell, anonymous, nil},
	}
}

func tieredTables(r *Results) string { return tieredTable(r, func(transfer) bool { return true }) }

// tieredResults is the table for docs/performance.md. It withholds Kafka's figures unless its compilers were nearly idle.
func tieredResults(r *Results) string {
	return tieredTable(r, func(t transfer) bool { return t.wasWarm(r) })
}

// wasWarm reports whether Kafka's compilers were nearly idle in a transfer.
func (t transfer) wasWarm(r *Results) bool {
	return r.of("tiered").cell(copyCell).median(kafka, t.compilers()) <= warmCompilers
}

func tieredTable(r *Results, wasWarm func(transfer) bool) string {
	const ofKafka, toKafka = 2, 4 // columns of flooredHeader
	var rows [][]string
	for _, t := range tieredRows() {
		row := r.of("tiered").cell(t.cell).floored(t.what, t.value)
		for _, needed := range t.warm {
			if !wasWarm(needed) {
				row[ofKafka], row[toKafka] = "", withheld
			}
		}
		rows = append(rows, row)
	}
	return table("lrrrrr", flooredHeader, rows)
}

func tieredAims() []aim {
	growth := func(value string) func(*Results) (float64, string) {
		return func(r *Results) (float64, string) {
			m := r.of("tiered")
			return m.cell(manyRemoteCell).median(ours, value) / m.cell(fewRemoteCell).median(ours, value), ""
		}
	}
	return []aim{
		{what: "ten times the remote segments: the start grows by a factor", limit: 10, measured: growth(untilLoaded)},
		{what: "ten times the remote segments: memory grows by a factor", limit: 10, measured: growth(tieredPeak)},
		{what: slowStoreCell + ": resident memory, at most", limit: 128, unit: "MB", measured: func(r *Results) (float64, string) {
			return r.of("tiered").cell(slowStoreCell).median(ours, tieredPeak), ""
		}},
	}
}

func tieredFlooredAims() []flooredAim {
	return []flooredAim{
		{headline: headline{"upload: CPU time relative to Kafka's", "tiered", copyCell, uploading.cpu()}, limit: 0.333, wasWarm: uploading.wasWarm},
		{headline: headline{"remote read: CPU time relative to Kafka's", "tiered", copyCell, remoteReading.cpu()}, limit: 0.333, wasWarm: remoteReading.wasWarm},
		{headline: headline{slowStoreCell + ": rate relative to Kafka's", "tiered", slowStoreCell, rate}, limit: 5, atLeast: true},
		{headline: headline{copyCell + ": p99 of a produce relative to the quiet one", "tiered", busyTierCell, p99}, limit: backgroundAim, instead: quietP99},
	}
}

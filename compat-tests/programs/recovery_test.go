package programs

import (
	"os/exec"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The programs of this file read their own topic to its end before they write to it. So no record of theirs can follow a gap first.

// TestDebezium recovers the tables of a MySQL database from the schema history. Each run adds a table.
func TestDebezium(t *testing.T) {
	s := startSite(t, volatile)
	java := harness.CompileJava(t, "debezium", testdata("debezium/History.java"))
	run := func(newTable string, earlierTables int) {
		program := s.start("Debezium", t.TempDir(), java.Command("History", s.broker.Addr, newTable))
		s.expect(program, "tables", earlierTables)
		s.require("run Debezium", program.Wait("after its recovery", s.limit))
	}
	run("customers", 0)
	for earlier, table := range []string{"orders", "invoices"} {
		end := s.end("history")
		s.cutPower()
		run(table, earlier+1)
		s.requireGap("history", end)
	}
}

// TestQuixStreams recovers a store from its changelog.
func TestQuixStreams(t *testing.T) {
	s := startSite(t, volatile)
	s.checkCounter("changelog__counter--input--default", func(folder string, _ int) *harness.Process {
		return s.start("Quix Streams", folder, s.python("quix", "quix/counter.py"))
	})
}

// TestGoka recovers a view and a processor from the table of their group.
func TestGoka(t *testing.T) {
	s := startSite(t, volatile)
	s.checkCounter("counter-table", func(folder string, earlierCount int) *harness.Process {
		program := s.start("goka", folder, exec.Command(harness.Fetch(t, "goka"), s.broker.Addr))
		s.expect(program, "view", earlierCount)
		return program
	})
}

// checkCounter runs a program that counts the records of the input, and stores the count in a topic. After a power failure, the
// program must count on with its local state. After another one, it must do so without that state.
func (s *site) checkCounter(topic string, start func(folder string, earlierCount int) *harness.Process) {
	countOne := func(folder string, earlierCount int) {
		s.write("one")
		program := start(folder, earlierCount)
		s.expect(program, "count", earlierCount+1)
		s.stop(program)
	}
	first := s.t.TempDir()
	countOne(first, 0)
	for earlier, folder := range []string{first, s.t.TempDir()} {
		end := s.end(topic)
		s.cutPower()
		countOne(folder, earlier+1)
		s.requireGap(topic, end)
	}
}

// Package outages measures how long clients wait when a broker stops or the network breaks. It also prints the tables of these
// waits.
package outages

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// Name names the scenario that measures how long clients wait when a broker stops or the network breaks.
const Name = "outages"

// OrderCommand is the argument that makes this program carry out an outageOrder.
const OrderCommand = "measure-outages"

// outageOrder says what to measure on one cluster. A process with its own network namespace carries it out, so the
// network of the machine stays as it is.
type outageOrder struct {
	Subject, Binary, Scale, Dir string
	Events                      []string
	Rounds                      int
}

// outageTurn is the result of one event.
type outageTurn struct {
	Event  string
	Values results.Values
}

// Scenario adds a cell for each event and subject. So a later run can replace any of them.
func Scenario(b *runner.Bench) (err error) {
	b.InMemory = b.Scale.Diskless
	subjects := slices.Clone(b.Brokers)
	if b.WithPeers() {
		subjects = append(subjects, results.Kafka4)
	}
	for i, subject := range subjects {
		for _, events := range eventsByCluster(b, subject) {
			order := outageOrder{Subject: subject, Binary: b.Binary(subject), Scale: b.Scale.Name, Dir: b.TempDir(), Events: events,
				Rounds: b.Scale.Rounds}
			b.Progress.At(i, len(subjects), results.BrokerNames[subject])
			err = errors.Join(err, order.delegate(b))
		}
	}
	if err == nil && len(b.Cells) == 0 {
		return fmt.Errorf("--only matches no case; one is %q", CellName(CrashEvent, results.Ours))
	}
	return err
}

// eventsByCluster returns the wanted events of a subject. Each list runs on a new cluster.
func eventsByCluster(b *runner.Bench, subject string) [][]string {
	lists := make([][]string, 1)
	if !results.IsJVM(subject) && b.Wants(CellName(idleCluster, subject)) {
		lists[0] = append(lists[0], idleCluster)
	}
	for _, e := range outageEvents() {
		switch {
		case !b.Wants(CellName(e.name, subject)) || subject == results.Kafka4 && e.needsZooKeeper:
		case e.fill != nil:
			lists = append(lists, []string{e.name})
		default:
			lists[0] = append(lists[0], e.name)
		}
	}
	return slices.DeleteFunc(lists, func(events []string) bool { return len(events) == 0 })
}

// delegate starts the order's process, and adds its turns to the cells.
func (o outageOrder) delegate(b *runner.Bench) error {
	encoded, err := json.Marshal(o)
	if err != nil {
		return err
	}
	cmd := process.Self(OrderCommand, string(encoded))
	cmd.SysProcAttr, cmd.Stderr = network.NewNamespace(), os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	run := runner.ThisRun(b.Scale, time.Now())
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("create a network namespace, which needs root or user namespaces: %w", err)
	}
	wait := sync.OnceValue(cmd.Wait)
	b.Cleanup(func() { // the process has ended, unless the run was interrupted
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = wait()
	})
	for turns := json.NewDecoder(out); ; {
		var t outageTurn
		if err := turns.Decode(&t); errors.Is(err, io.EOF) {
			return wait()
		} else if err != nil {
			return err
		}
		cell := results.Cell{Name: CellName(t.Event, o.Subject), Kind: results.ClientWaits, Rounds: []results.Round{{o.Subject: t.Values}}, Run: &run}
		if t.Event != idleCluster {
			b.Progress.Print(fmt.Sprint(time.Now().Format(time.TimeOnly), " ", outageLine(cell, o.Subject)))
		}
		if last := len(b.Cells) - 1; last >= 0 && b.Cells[last].Name == cell.Name {
			b.Cells[last].Rounds = append(b.Cells[last].Rounds, cell.Rounds...)
		} else {
			b.Add(cell)
		}
	}
}

// OrderMain is the main function of an order's process. It prints each turn as JSON.
func OrderMain(args []string) error {
	var o outageOrder
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &o) != nil {
		return fmt.Errorf("%q is not an order", args)
	}
	return runner.MeasureAlone(runner.Scales()[o.Scale], o.Subject, o.Dir, o.carryOut)
}

func (o outageOrder) carryOut(b *runner.Bench) error {
	events := slices.DeleteFunc(outageEvents(), func(e outageEvent) bool { return !slices.Contains(o.Events, e.name) })
	if slices.ContainsFunc(events, func(e outageEvent) bool { return e.fill != nil }) {
		b.HeapGiB = runner.ClusterHeapGiB
	}
	c := startOutageCluster(b, o.Subject, o.Binary)
	if slices.Contains(o.Events, idleCluster) {
		if err := o.repeat(idleCluster, c.idleCPU); err != nil {
			return err
		}
	}
	var l *outageLoad
	for _, e := range events {
		if e.fill != nil {
			if err := e.fill(c); err != nil {
				return fmt.Errorf("%s: %w", CellName(e.name, o.Subject), err)
			}
			c.settle()
		}
		if l != nil && l.lowered != e.lowered {
			l.stop()
			l = nil
		}
		if l == nil {
			l = startOutageLoad(c, e.lowered)
		}
		if err := o.repeat(e.name, func() (results.Values, error) { return e.measure(c, l) }); err != nil {
			return err
		}
	}
	return nil
}

func (o outageOrder) repeat(event string, measure func() (results.Values, error)) error {
	for range o.Rounds {
		values, err := measure()
		if err != nil {
			return fmt.Errorf("%s: %w", CellName(event, o.Subject), err)
		}
		if err := json.NewEncoder(os.Stdout).Encode(outageTurn{event, values}); err != nil {
			return err
		}
	}
	return nil
}

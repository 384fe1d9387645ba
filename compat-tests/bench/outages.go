package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"
)

// outages names the scenario that measures how long clients wait when a broker stops or the network breaks.
const outages = "outages"

// outagesCommand is the argument that makes this program carry out an outageOrder.
const outagesCommand = "measure-outages"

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
	Values Values
}

// outagesScenario adds a cell for each event and subject. So a later run can replace any of them.
func outagesScenario(b *bench) (err error) {
	b.inMemory = b.scale.diskless
	subjects := slices.Clone(b.brokers)
	if b.withPeers() {
		subjects = append(subjects, kafka4)
	}
	for i, subject := range subjects {
		for _, events := range eventsByCluster(b, subject) {
			order := outageOrder{Subject: subject, Binary: b.binary(subject), Scale: b.scale.name, Dir: b.TempDir(), Events: events, Rounds: b.scale.rounds}
			b.progress.at(i, len(subjects), brokerNames[subject])
			err = errors.Join(err, order.delegate(b))
		}
	}
	if err == nil && len(b.cells) == 0 {
		return fmt.Errorf("--only matches no case; one is %q", outageCell("kill -9", ours))
	}
	return err
}

// eventsByCluster returns the wanted events of a subject. Each list runs on a new cluster.
func eventsByCluster(b *bench, subject string) [][]string {
	lists := make([][]string, 1)
	if !isJVM(subject) && b.wants(outageCell(idleCluster, subject)) {
		lists[0] = append(lists[0], idleCluster)
	}
	for _, e := range outageEvents() {
		switch {
		case !b.wants(outageCell(e.name, subject)) || subject == kafka4 && e.needsZooKeeper:
		case e.fill != nil:
			lists = append(lists, []string{e.name})
		default:
			lists[0] = append(lists[0], e.name)
		}
	}
	return slices.DeleteFunc(lists, func(events []string) bool { return len(events) == 0 })
}

// newNetwork returns the attributes of a process that is root in a new network namespace.
func newNetwork() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Getuid() != 0 {
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	return a
}

// thisProgram returns a command for serveIfAsked.
func thisProgram(args ...string) *exec.Cmd { return exec.Command("/proc/self/exe", args...) }

// delegate starts the order's process, and adds its turns to the cells.
func (o outageOrder) delegate(b *bench) error {
	encoded, err := json.Marshal(o)
	if err != nil {
		return err
	}
	cmd := thisProgram(outagesCommand, string(encoded))
	cmd.SysProcAttr, cmd.Stderr = newNetwork(), os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	run := thisRun(b.scale, time.Now())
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
		cell := Cell{Name: outageCell(t.Event, o.Subject), Kind: clientWaits, Rounds: []Round{{o.Subject: t.Values}}, Run: &run}
		if t.Event != idleCluster {
			b.progress.print(fmt.Sprint(time.Now().Format(time.TimeOnly), " ", outageLine(cell, o.Subject)))
		}
		if last := len(b.cells) - 1; last >= 0 && b.cells[last].Name == cell.Name {
			b.cells[last].Rounds = append(b.cells[last].Rounds, cell.Rounds...)
		} else {
			b.add(cell)
		}
	}
}

// measureOutages is the main function of an order's process. It prints each turn as JSON.
func measureOutages(args []string) error {
	var o outageOrder
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &o) != nil {
		return fmt.Errorf("%q is not an order", args)
	}
	b := &bench{scale: scales()[o.Scale], brokers: []string{o.Subject}, dir: o.Dir, progress: newProgress(os.Stderr, time.Now)}
	b.progress.width = 0 // the parent shows the progress
	defer b.endOnSignal()()
	_, err := b.do(scenario{run: o.carryOut})
	return err
}

func (o outageOrder) carryOut(b *bench) error {
	events := slices.DeleteFunc(outageEvents(), func(e outageEvent) bool { return !slices.Contains(o.Events, e.name) })
	if slices.ContainsFunc(events, func(e outageEvent) bool { return e.fill != nil }) {
		b.heapGiB = clusterHeapGiB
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
				return fmt.Errorf("%s: %w", outageCell(e.name, o.Subject), err)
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
		if err := o.repeat(e.name, func() (Values, error) { return e.measure(c, l) }); err != nil {
			return err
		}
	}
	return nil
}

func (o outageOrder) repeat(event string, measure func() (Values, error)) error {
	for range o.Rounds {
		values, err := measure()
		if err != nil {
			return fmt.Errorf("%s: %w", outageCell(event, o.Subject), err)
		}
		if err := json.NewEncoder(os.Stdout).Encode(outageTurn{event, values}); err != nil {
			return err
		}
	}
	return nil
}

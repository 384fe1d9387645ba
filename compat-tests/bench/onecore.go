package main

import (
	"errors"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const oneCoreCell = "1,000 producers without pauses"

// oneCoreScenario measures how many small requests a broker answers if it has one core, and the clients have another.
// The value coresBusy shows whether the broker was the limit.
func oneCoreScenario(b *bench) error {
	b.inMemory = b.scale.diskless
	b.progress.at(0, 1, oneCoreCell)
	const brokerCore, clientCore = 0, 1
	l := crowdLoad{name: oneCoreCell, producers: b.scale.clients, partitions: b.scale.clients, wide: 1}
	topic := b.topic()
	for _, subject := range b.brokers {
		o := b.options()
		if subject == kafka {
			o.ZooKeeper = harness.ZooKeeper(b) // other scenarios use it too, so it must not inherit the core
		}
		if err := onCore(brokerCore, func() error { return createTopics(b.restart(subject, o).Addr, l.partitions, topic) }); err != nil {
			return err
		}
	}
	return onCore(clientCore, func() error {
		rounds, err := crowdRounds(b, b.brokers, topic, l, false)
		b.add(Cell{Name: oneCoreCell, Rounds: rounds})
		return err
	})
}

// onCore runs a function on the nth of the allowed cores, or on the last one. The processes that it starts stay there.
func onCore(n int, do func() error) (err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var allowed, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return err
	}
	var cores []int
	for core := 0; len(cores) < allowed.Count(); core++ {
		if allowed.IsSet(core) {
			cores = append(cores, core)
		}
	}
	one.Set(cores[min(n, len(cores)-1)])
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unix.SchedSetaffinity(0, &allowed)) }()
	return do()
}

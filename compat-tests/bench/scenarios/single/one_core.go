package single

import (
	"errors"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const OneCoreCell = "1,000 producers without pauses"

// OneCoreScenario measures how many small requests a broker answers if it has one core, and the clients have another.
// The value results.CoresBusy shows whether the broker was the limit.
func OneCoreScenario(b *runner.Bench) error {
	b.InMemory = b.Scale.Diskless
	b.Progress.At(0, 1, OneCoreCell)
	const brokerCore, clientCore = 0, 1
	l := crowd.Load{Name: OneCoreCell, Producers: b.Scale.Clients, Partitions: b.Scale.Clients, Wide: 1}
	topic := b.Topic()
	for _, subject := range b.Brokers {
		o := b.Options()
		if subject == results.Kafka {
			o.ZooKeeper = harness.ZooKeeper(b) // other scenarios use it too, so it must not inherit the core
		}
		if err := onCore(brokerCore, func() error { return setup.CreateTopics(b.Restart(subject, o).Addr, l.Partitions, topic) }); err != nil {
			return err
		}
	}
	return onCore(clientCore, func() error {
		rounds, err := crowd.Rounds(b, b.Brokers, topic, l, false)
		b.Add(results.Cell{Name: OneCoreCell, Rounds: rounds})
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

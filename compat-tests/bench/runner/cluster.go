package runner

import (
	"os"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Cluster is a set of brokers of one kind that work together. Most scenarios measure a single
// broker, which is a cluster of one.
type Cluster []*harness.Broker

const ClusterSize = 3

// Addr is the address that clients connect to first. They find the other brokers through it.
func (c Cluster) Addr() string { return c[0].Addr }

// Spent is the processor time that all brokers use while a function runs.
func (c Cluster) Spent(do func() error) (time.Duration, error) { return process.Spent(c.Pids(), do) }

func (c Cluster) Pids() (pids []int) {
	for _, broker := range c {
		pids = append(pids, broker.Pid())
	}
	return pids
}

// Memory is the sum of the resident memory of all brokers, now and at its peak. The brokers may
// reach their peaks at different times, so the sum of the peaks is an upper bound.
func (c Cluster) Memory() (sum process.Memory, err error) {
	for _, broker := range c {
		m, err := process.MemoryOf(broker.Pid())
		if err != nil {
			return process.Memory{}, err
		}
		sum.Resident += m.Resident
		sum.Anonymous += m.Anonymous
		sum.Peak += m.Peak
	}
	return sum, nil
}

func (c Cluster) Ended() bool {
	return slices.ContainsFunc(c, func(b *harness.Broker) bool { return b.Ended() })
}

// Stop stops all brokers with SIGTERM, one after the other.
func (c Cluster) Stop(b *Bench) {
	for _, broker := range c {
		broker.StopCleanly(b)
	}
}

// Destroy kills all brokers and deletes their files.
func (c Cluster) Destroy() {
	for _, broker := range c {
		broker.Kill()
		for _, dir := range broker.Options.Dirs {
			os.RemoveAll(dir)
		}
	}
}

func MemoryNow(c Cluster) (results.Values, error) {
	m, err := c.Memory()
	now, most := results.Resident, results.Peak
	if len(c) > 1 {
		now, most = results.ResidentOfAll, results.PeakOfAll
	}
	return results.Values{now: float64(m.Resident) / 1e6, results.Anonymous: float64(m.Anonymous) / 1e6, most: float64(m.Peak) / 1e6}, err
}

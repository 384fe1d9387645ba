package large

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const (
	creationCPU     = "cpu s to create them"
	creationSeconds = "s to create them"
	peakAfterCrash  = "peak MB with the crash"
	filesOfReplica  = "files and directories/replica"
)

func replicatedCase(partitions int) string {
	return fmt.Sprintf("%s partitions on three real brokers", format.Counted(partitions))
}

func measureReplicas(r *scaleRun) {
	for _, partitions := range r.sizes.AndTenth(r.sizes.Replicated) {
		for _, subject := range r.Builds() {
			r.alone(replicatedCase(partitions), subject, func() (results.Values, error) { return replicateAndCrash(r.Bench, subject, partitions) })
		}
	}
}

// startThree starts three brokers on their own ZooKeeper. The first one is the controller.
func startThree(b *runner.Bench, subject string, settings ...string) (runner.Cluster, error) {
	z, err := startLargeZooKeeper(b)
	if err != nil {
		return nil, err
	}
	return b.StartClusterAt(z.Addr, subject, 1, settings...)
}

// replicateAndCrash creates empty partitions, and kills the controller. The other brokers must notice that themselves.
func replicateAndCrash(b *runner.Bench, subject string, partitions int) (results.Values, error) {
	c, err := startThree(b, subject)
	if err != nil {
		return nil, err
	}
	defer c.Destroy()
	each := min(partitions, 500)
	topics := setup.Numbered("replicated", partitions/each)
	values, err := measureCreation(c, func() error {
		for i, topic := range topics {
			b.Progress.Say(fmt.Sprintf("creating topic %d of %d: %s", i+1, len(topics), subject))
			if err := setup.CreateTopics(c.Addr(), each, topic); err != nil {
				return err
			}
		}
		_, err := runner.SettleCluster(b, subject, topics)
		return err
	})
	if err != nil {
		return nil, err
	}
	files, err := countFiles(c[0].Options.Dirs[0])
	if err != nil {
		return nil, err
	}
	values[filesOfReplica] = float64(files) / float64(partitions)
	if err := measureIdle(c, b, values, b.Scale.Large.Idle); err != nil {
		return nil, err
	}
	id, err := controllerOf(c.Addr())
	if err != nil {
		return nil, err
	}
	controller := int(id)
	begin := time.Now()
	c[controller-1].Kill()
	if err := c.UntilLedByOthers(b.Scale.Large.Limit, topics, controller); err != nil {
		return nil, err
	}
	values[results.LeadersMoved] = time.Since(begin).Seconds()
	largest, err := largestMemory(c.Without(controller))
	values[peakAfterCrash] = float64(largest.Peak) / 1e6
	return values, err
}

// controllerOf returns the controller that a broker knows.
func controllerOf(addr string) (int32, error) {
	w, err := wire.Dial(addr)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	response, err := w.Ask(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return 0, err
	}
	id := response.(*kmsg.MetadataResponse).ControllerID
	if id < 1 {
		return 0, fmt.Errorf("the broker at %s knows no controller", addr)
	}
	return id, nil
}

func measureCreation(c runner.Cluster, create func() error) (results.Values, error) {
	begin := time.Now()
	cpu, err := c.Spent(create)
	return results.Values{creationSeconds: time.Since(begin).Seconds(), creationCPU: cpu.Seconds()}, err
}

// measureIdle adds the highest processor time and memory among the brokers.
func measureIdle(c runner.Cluster, b *runner.Bench, values results.Values, period time.Duration) error {
	time.Sleep(b.Scale.Idle) // earlier work ends
	shares := make([]float64, len(c))
	err := parallel.Run(len(c), func(i int) error {
		idle, err := process.IdleFor(period, c[i].Pid())
		shares[i] = idle[results.CPUPerMinute] / 60e3 * 100
		return err
	})
	if err != nil {
		return err
	}
	m, err := largestMemory(c)
	values[results.CoreShare], values[results.Resident], values[results.Peak] = slices.Max(shares), float64(m.Resident)/1e6, float64(m.Peak)/1e6
	return err
}

// largestMemory returns the highest figures among the brokers.
func largestMemory(c runner.Cluster) (most process.Memory, err error) {
	for _, pid := range c.Pids() {
		m, err := process.MemoryOf(pid)
		if err != nil {
			return process.Memory{}, err
		}
		most.Resident, most.Peak = max(most.Resident, m.Resident), max(most.Peak, m.Peak)
	}
	return most, nil
}

func countFiles(dir string) (n int, err error) {
	err = filepath.WalkDir(dir, func(_ string, _ fs.DirEntry, err error) error {
		n++
		return err
	})
	return n, err
}

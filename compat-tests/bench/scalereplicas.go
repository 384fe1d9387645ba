package main

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	creationCPU     = "cpu s to create them"
	creationSeconds = "s to create them"
	peakAfterCrash  = "peak MB with the crash"
	filesOfReplica  = "files and directories/replica"
)

func replicatedCase(partitions int) string {
	return fmt.Sprintf("%s partitions on three real brokers", counted(partitions))
}

func measureReplicas(r *scaleRun) {
	for _, partitions := range r.sizes.andTenth(r.sizes.replicated) {
		for _, subject := range r.builds() {
			r.alone(replicatedCase(partitions), subject, func() (Values, error) { return replicateAndCrash(r.bench, subject, partitions) })
		}
	}
}

// startThree starts three brokers on their own ZooKeeper. The first one is the controller.
func startThree(b *bench, subject string, settings ...string) (cluster, error) {
	z, err := startLargeZooKeeper(b)
	if err != nil {
		return nil, err
	}
	return b.startClusterAt(z.addr, subject, 1, settings...)
}

// replicateAndCrash creates empty partitions, and kills the controller. The other brokers must notice that themselves.
func replicateAndCrash(b *bench, subject string, partitions int) (Values, error) {
	c, err := startThree(b, subject)
	if err != nil {
		return nil, err
	}
	defer c.destroy()
	each := min(partitions, 500)
	topics := groupNames("replicated", partitions/each)
	values, err := c.measureCreation(func() error {
		for i, topic := range topics {
			b.progress.say(fmt.Sprintf("creating topic %d of %d: %s", i+1, len(topics), subject))
			if err := createTopics(c.addr(), each, topic); err != nil {
				return err
			}
		}
		_, err := settleCluster(b, subject, topics)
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
	if err := c.measureIdle(b, values, b.scale.large.idle); err != nil {
		return nil, err
	}
	id, err := controllerOf(c.addr())
	if err != nil {
		return nil, err
	}
	controller := int(id)
	begin := time.Now()
	c[controller-1].Kill()
	if err := c.untilLedByOthers(b.scale.large.limit, topics, controller); err != nil {
		return nil, err
	}
	values[leadersMoved] = time.Since(begin).Seconds()
	largest, err := c.without(controller).largest()
	values[peakAfterCrash] = float64(largest.peak) / 1e6
	return values, err
}

// controllerOf returns the controller that a broker knows.
func controllerOf(addr string) (int32, error) {
	w, err := dial(addr)
	if err != nil {
		return 0, err
	}
	defer w.close()
	response, err := w.ask(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return 0, err
	}
	id := response.(*kmsg.MetadataResponse).ControllerID
	if id < 1 {
		return 0, fmt.Errorf("the broker at %s knows no controller", addr)
	}
	return id, nil
}

func (c cluster) measureCreation(create func() error) (Values, error) {
	begin := time.Now()
	cpu, err := c.spent(create)
	return Values{creationSeconds: time.Since(begin).Seconds(), creationCPU: cpu.Seconds()}, err
}

// measureIdle adds the highest processor time and memory among the brokers.
func (c cluster) measureIdle(b *bench, values Values, period time.Duration) error {
	time.Sleep(b.scale.idle) // earlier work ends
	shares := make([]float64, len(c))
	err := together(len(c), func(i int) error {
		idle, err := idleFor(period, c[i].Pid())
		shares[i] = idle[cpuPerMinute] / 60e3 * 100
		return err
	})
	if err != nil {
		return err
	}
	m, err := c.largest()
	values[coreShare], values[resident], values[peak] = slices.Max(shares), float64(m.resident)/1e6, float64(m.peak)/1e6
	return err
}

// largest returns the highest figures among the brokers.
func (c cluster) largest() (most memory, err error) {
	for _, pid := range c.pids() {
		m, err := memoryOf(pid)
		if err != nil {
			return memory{}, err
		}
		most.resident, most.peak = max(most.resident, m.resident), max(most.peak, m.peak)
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

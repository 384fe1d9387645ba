package main

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	startWithout = "start without committed offsets"
	startWith    = "start with committed offsets"
)

// Groups without members commit offsets for the partitions of one topic.
const (
	loadPartitions = 200
	loadClients    = 4 // clients that commit at the same time
)

const answersAfter = "ms until all groups are answered"

// groupLoadScenario measures a restart, until every group can read its offsets. It measures
// with no offsets and with many.
func groupLoadScenario(b *bench) error {
	topic := b.topic()
	groups := groupNames("load", max(1, b.scale.offsets/loadPartitions))
	brokers := b.startAll()
	for _, subject := range b.brokers {
		addr := brokers[subject].addr()
		if err := createTopics(addr, loadPartitions, topic); err != nil {
			return err
		}
		if err := untilCoordinated(addr, groups, 0); err != nil {
			return err
		}
	}
	for i, cell := range []struct {
		name    string
		offsets int // offsets of each group
		n       int
	}{
		{startWithout, 0, 1},
		{startWith, loadPartitions, b.scale.long},
	} {
		b.progress.at(i, 2, cell.name)
		if cell.offsets > 0 {
			for _, subject := range b.brokers {
				b.progress.say("committing offsets: " + subject)
				if err := commitAll(brokers[subject].addr(), topic, groups); err != nil {
					return err
				}
			}
		}
		var turns []turn
		for _, subject := range b.brokers {
			turns = append(turns, turn{subject, func() (Values, error) { return loadOnce(b, subject, groups, cell.offsets) }})
		}
		if err := b.measure(cell.name, newProcess, cell.n, turns); err != nil {
			return err
		}
	}
	return nil
}

// loadOnce stops a broker and starts it again.
func loadOnce(b *bench, subject string, groups []string, offsets int) (Values, error) {
	broker := b.running[subject][0]
	broker.StopCleanly(b)
	begin := time.Now()
	broker = b.restart(subject, broker.Options)
	if err := untilCoordinated(broker.Addr, groups, offsets); err != nil {
		return nil, err
	}
	took := time.Since(begin)
	cpu, err := cpuTime(broker.Pid()) // since exec
	if err != nil {
		return nil, err
	}
	values, err := memoryNow(cluster{broker})
	if err != nil {
		return nil, err
	}
	values[answersAfter], values[cpuSeconds] = took.Seconds()*1e3, cpu.Seconds()
	return values, nil
}

func commitAll(addr, topic string, groups []string) error {
	return together(loadClients, func(client int) error {
		w, err := dial(addr)
		if err != nil {
			return err
		}
		defer w.close()
		request := commitRequest(topic, loadPartitions)
		for i := client; i < len(groups); i += loadClients {
			request.Group = groups[i]
			if err := w.commit(request); err != nil {
				return err
			}
		}
		return nil
	})
}

// commitRequest has an offset for each partition of a topic, and no group or member.
func commitRequest(topic string, partitions int) *kmsg.OffsetCommitRequest {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Generation = -1
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = topic
	for p := range partitions {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset = int32(p), int64(p)
		t.Partitions = append(t.Partitions, partition)
	}
	request.Topics = append(request.Topics, t)
	return request
}

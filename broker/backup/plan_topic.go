package backup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// draft is a topic while it is planned. The decoded assignment takes ten times the memory of the znode's data, so the
// finished plan keeps only the data.
type draft struct {
	PlannedTopic
	assignment zkmeta.TopicAssignment
}

// planTopic plans what happens to the logs of one topic name. It decides which topic id keeps the name, and makes replicas of that
// topic's logs. It sets the other logs aside for new topics, and returns them by the names of these.
func (p *Plan) planTopic(name string, logs []foundLog) (recovered map[string][]foundLog, err error) {
	if err := protocol.ValidateTopicName(name); err != nil {
		p.addProblem("The directories of %q are left out: %v.", name, err)
		return nil, nil
	}
	t, err := p.identify(name, logs)
	if err != nil {
		p.addProblem("Topic %s stays as it is: %v.", name, err)
		return nil, nil
	}
	byPartition, recovered := p.separate(t, logs)
	for number, partitionLogs := range byPartition {
		p.addReplicas(t, number, partitionLogs)
		p.addRenames(t, partitionLogs)
	}
	if len(t.ChangedPartitions) == 0 {
		p.UnchangedTopics++
		return recovered, nil
	}
	t.fillGaps()
	t.data, err = t.assignment.Encode()
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", name, err)
	}
	p.Topics = append(p.Topics, t.PlannedTopic)
	return recovered, nil
}

func (p *Plan) addProblem(format string, args ...any) {
	p.Problems = append(p.Problems, fmt.Sprintf(format, args...))
}

// addReplicas adds the brokers that have a log of a partition to its replicas. It leaves the partition out of the plan if
// ZooKeeper already accounts for all its logs.
func (p *Plan) addReplicas(t *draft, number int32, logs []foundLog) {
	// A partition without a state has never been on a broker. Ignore its replicas: fillGaps may have made them up in an earlier run.
	state, hasState := p.existing.state(protocol.TopicPartition{Topic: t.Name, Partition: number})
	var oldReplicas []int32
	if hasState && !t.IsNew {
		oldReplicas = t.assignment.Partitions[number].Replicas
	}
	needsChange := func(log foundLog) bool {
		isNewReplica := !slices.Contains(oldReplicas, log.broker)
		isRenamed := log.Topic != t.Name
		return isNewReplica || isRenamed || needsHigherEpoch(state, log)
	}
	if !slices.ContainsFunc(logs, needsChange) {
		return
	}
	replicas := slices.Clone(oldReplicas)
	var brokersWithLog []int32
	for _, log := range logs {
		brokersWithLog = append(brokersWithLog, log.broker)
		if !slices.Contains(replicas, log.broker) {
			replicas = append(replicas, log.broker)
		}
	}
	if len(oldReplicas) == 0 { // rotate the replicas by the partition's number, to spread the preferred leaders
		slices.Sort(replicas)
		first := int(number) % len(replicas)
		replicas = slices.Concat(replicas[first:], replicas[:first])
	}
	// The new assignment also drops any reassignment that was under way during the backup, which would delete replicas before
	// their logs were compared.
	t.assignment.Partitions[number] = zkmeta.ReplicaAssignment{Replicas: replicas}
	t.ChangedPartitions[number] = brokersWithLog
}

// needsHigherEpoch reports whether the broker refuses to serve a log, because its leader epoch is above the one in ZooKeeper.
// Brokers check that only until a restored partition gets its first leader. Every changed partition gets a higher epoch.
func needsHigherEpoch(state storedState, log foundLog) bool {
	leaderlessSinceRestore := replicastatus.IsRestored(state.isr)
	return leaderlessSinceRestore && log.Epoch > state.leaderEpoch
}

// addRenames plans to give t's name to the directories that have another one. These logs were set aside from another topic.
func (p *Plan) addRenames(t *draft, logs []foundLog) {
	for _, log := range logs {
		if log.Topic != t.Name {
			t.From = log.Topic
			to := protocol.TopicPartition{Topic: t.Name, Partition: log.Partition}
			p.renames[log.dir] = append(p.renames[log.dir], storage.Rename{From: log.TopicPartition, To: to, ID: log.ID})
		}
	}
}

// fillGaps assigns the partitions that are missing below the highest one. They get the replicas of the lowest known partition.
// They get no state, so the controller creates them as new ones.
func (t *draft) fillGaps() {
	numbers := slices.Sorted(maps.Keys(t.assignment.Partitions))
	lowest, highest := numbers[0], numbers[len(numbers)-1]
	for number := range highest {
		if _, ok := t.assignment.Partitions[number]; !ok {
			t.Missing = append(t.Missing, number)
			t.assignment.Partitions[number] = zkmeta.ReplicaAssignment{Replicas: t.assignment.Partitions[lowest].Replicas}
		}
	}
}

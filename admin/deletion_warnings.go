package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// This file warns the user before a command deletes topics or records that something else still needs.
//
// A warning is only a help. If a request for it fails or times out, the warning is left out, and no error is returned.

// WarningPatience is the timeout for each step, such as one request, in collecting the facts for a warning.
const WarningPatience = 2 * time.Second

// WarningContext returns a context for requests that only serve a warning. It gets at most a third of the time that ctx has
// left, so that the command can still do its real work.
func WarningContext(ctx context.Context) (context.Context, context.CancelFunc) {
	patience := 4 * WarningPatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/3)
	}
	return context.WithTimeout(ctx, patience)
}

// CheckDeletion returns an error if topics must not be deleted. The warnings say which queues, relay topics and streams
// groups need the topics, and for which brokers the deletion will wait. They name only what the user is allowed to see.
// q has all topics of the cluster.
func CheckDeletion(ctx context.Context, q TopicQuery, topics []string) (warnings []string, err error) {
	if err := protectTierMetadata(ctx, q, topics); err != nil {
		return nil, err
	}
	return slices.Concat(queueWarnings(ctx, q.Client, topics), relayWarnings(ctx, q, topics),
		streamsDeletionWarnings(ctx, q.Client, topics), downBrokerWarnings(q.Metadata, topics)), nil
}

func downBrokerWarnings(metadata *kmsg.MetadataResponse, deleted []string) []string {
	running := BrokerIDs(metadata)
	var topics []string
	var down []int32
	for _, t := range metadata.Topics {
		name := text.OrEmpty(t.Topic)
		if !slices.Contains(deleted, name) {
			continue
		}
		var missing []int32
		for _, p := range t.Partitions {
			missing = append(missing, lists.Without(p.Replicas, running)...)
		}
		if len(missing) > 0 {
			topics = append(topics, name)
			down = append(down, missing...)
		}
	}
	if len(topics) == 0 {
		return nil
	}
	slices.Sort(topics)
	slices.Sort(down)
	const most = 5
	// The text says "may", because the cluster can be any version of Kafka, and not all of them wait for such a broker.
	format := text.Plural(len(topics), "topic %s has replicas on a broker that is down, so its name may stay taken",
		"topics %s have replicas on a broker that is down, so their names may stay taken")
	return []string{fmt.Sprintf(format+": start %s; for a broker that is lost, see gracchus doctor",
		text.List(topics, most), diagnose.BrokerNames(slices.Compact(down)))}
}

// protectTierMetadata refuses the deletion of __remote_log_metadata while tiered topics need it.
func protectTierMetadata(ctx context.Context, q TopicQuery, deleted []string) error {
	if !slices.Contains(deleted, remoteconfig.MetadataTopicName) {
		return nil
	}
	tiered, err := TieredSettings(ctx, q)
	if len(tiered) > 0 {
		return fmt.Errorf("topic %s belongs to the brokers, which cannot find remote records without it; "+
			"delete all tiered topics first, such as %s", remoteconfig.MetadataTopicName, tiered[0].Name)
	}
	// If the search has failed, a tiered topic may exist, so refuse too.
	return explain.For(err, "", "the topics that may need %s", remoteconfig.MetadataTopicName)
}

// relayWarnings says what the deletion of topics means for relay topics. It leaves out what the user may not see.
func relayWarnings(ctx context.Context, q TopicQuery, deleted []string) (warnings []string) {
	relays, _ := RelaySettings(ctx, q)
	warnings = waitingRelayWarnings(ctx, q.Client, deleted)
	// Warn of deleted topics that a remaining relay topic names.
	doomed := map[string]bool{} // by relay topic: whether it is deleted itself
	for _, relay := range relays {
		doomed[relay.Name] = slices.Contains(deleted, relay.Name)
		if doomed[relay.Name] {
			continue
		}
		for _, name := range relay.NamedTopics() {
			if slices.Contains(deleted, name) {
				role, effect, advice := relay.RoleOf(name)
				warnings = append(warnings, fmt.Sprintf("%s is the %s of relay topic %s. Without it, %s. %s.",
					name, role, relay.Name, effect, strings.ToUpper(advice[:1])+advice[1:]))
			}
		}
	}
	return append(warnings, pendingRecordWarnings(ctx, q, doomed)...)
}

// pendingRecordWarnings warns of the pending records in the relay topics that are to be deleted.
func pendingRecordWarnings(ctx context.Context, q TopicQuery, doomed map[string]bool) (warnings []string) {
	// The function Relays asks the leaders of all topics in q.Metadata, so narrow that to these topics first.
	only := *q.Metadata
	only.Topics = slices.DeleteFunc(slices.Clone(only.Topics),
		func(t kmsg.MetadataResponseTopic) bool { return !doomed[text.OrEmpty(t.Topic)] })
	q.Metadata = &only
	relays, _ := Relays(ctx, q)
	for _, relay := range relays {
		if total, _ := relay.Total(); total.Pending() > 0 {
			warnings = append(warnings, fmt.Sprintf("relay topic %s has %s, which will never be passed on.",
				relay.Name, text.Count(total.Pending(), "pending record")))
		}
	}
	return warnings
}

// waitingRelayWarnings warns before the deletion of relay topics that wait after a restore from a backup. Such a topic waits for
// the operator, because its settings may be missing or outdated. No leader counts its pending records meanwhile, so the count in
// pendingRecordWarnings would miss them.
func waitingRelayWarnings(ctx context.Context, cl *kgo.Client, deleted []string) (warnings []string) {
	restored := RestoredTopics(ctx, cl, deleted...)
	for _, name := range deleted {
		if restored[name].Waits(diagnose.LostRelay, diagnose.RecreatedRelay, diagnose.OldRelay) {
			warnings = append(warnings, fmt.Sprintf("relay topic %s waits after a restore. "+
				"It may have pending records, which will never be passed on. To keep them, see gracchus restore --pending.", name))
		}
	}
	return warnings
}

func queueWarnings(ctx context.Context, cl *kgo.Client, deleted []string) (warnings []string) {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	for _, q := range VisibleQueues(ctx, cl, WarningPatience) {
		unfinished := map[string]int64{}
		for _, p := range q.Partitions {
			unfinished[p.Topic] += p.Remaining()
		}
		for _, topic := range q.Topics() {
			if n := unfinished[topic]; n > 0 && slices.Contains(deleted, topic) {
				warnings = append(warnings, fmt.Sprintf("queue %s has up to %s in topic %s, which no worker will get.",
					q.Name, text.Count(n, "unfinished record"), topic))
			}
		}
		if q.DeadLetterTopic == "" || q.DeadLetterTopicMissing || !slices.Contains(deleted, q.DeadLetterTopic) {
			continue
		}
		letters := ""
		if q.Dead > 0 {
			letters = ", and has " + text.Count(q.Dead, "letter") + " that nobody has sent back"
		}
		warnings = append(warnings, fmt.Sprintf("%s is the dead letter topic of queue %s%s. "+
			"Without it, records that fail wait, and can hold up the queue. To drop them instead, run: "+
			"gracchus group config %s --dead-letters=false",
			q.DeadLetterTopic, q.Name, letters, text.ShellWord(q.Name)))
	}
	return warnings
}

// TrimWarnings says which queues and consumer groups still need the records that a plan deletes from a topic.
func TrimWarnings(ctx context.Context, cl *kgo.Client, topic string, plan []TrimmedPartition) (warnings []string) {
	trimmed := map[int32]TrimmedPartition{}
	for _, p := range plan {
		if p.Records > 0 {
			trimmed[p.Partition] = p
		}
	}
	if len(trimmed) == 0 {
		return nil
	}
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	for _, q := range VisibleQueues(ctx, cl, WarningPatience) {
		var unfinished int64
		for _, p := range q.Partitions {
			if t, found := trimmed[p.Partition]; found && p.Topic == topic {
				// The queue is done with all records below p.StartOffset. It loses at most the deleted records from there on, and
				// at most as many as it has not finished (p.Lag).
				unfinished += max(min(p.Lag, t.deletesAfter(p.StartOffset)), 0)
			}
		}
		if unfinished > 0 {
			warnings = append(warnings, fmt.Sprintf("queue %s has not finished up to %d of these records. "+
				"It loses them without dead letters.", q.Name, unfinished))
		}
		if q.DeadLetterTopic == topic && q.Dead > 0 {
			warnings = append(warnings, fmt.Sprintf("%s has %s of queue %s that nobody has sent back. "+
				"A deleted letter cannot be sent back.", topic, text.Count(q.Dead, "dead letter"), q.Name))
		}
	}
	return append(warnings, groupTrimWarnings(ctx, cl, topic, trimmed)...)
}

// deletesAfter returns how many offsets the trim deletes from an offset on.
func (t TrimmedPartition) deletesAfter(offset int64) int64 {
	return max(t.NewStartOffset-max(offset, t.StartOffset), 0)
}

// groupTrimWarnings names the first consumer groups that have not read the trimmed records, and counts the others.
func groupTrimWarnings(ctx context.Context, cl *kgo.Client, topic string, trimmed map[int32]TrimmedPartition) (warnings []string) {
	asking, cancel := context.WithTimeout(ctx, WarningPatience)
	defer cancel()
	listed, _ := ListGroups(asking, cl)
	groups := slices.DeleteFunc(listed, func(g Group) bool { return g.IsQueue() || IsPositionGroup(g.Name) })
	if len(groups) == 0 {
		return nil
	}
	recordsEnds := partitionReports[int64](ctx, cl, replicastatus.RecordsEndName, map[string]bool{topic: true})[topic]
	unread := map[string]int64{} // by group
	for some := range GroupsInParts(ctx, groups) {
		for i, lag := range committedAt(ctx, cl, some, anyOffsets) {
			for _, p := range lag.Partitions {
				recordsEnd, isReported := recordsEnds[p.Partition]
				lacksOnlyMarkers := isReported && p.Committed >= recordsEnd
				n := trimmed[p.Partition].deletesAfter(p.Committed)
				if n > 0 && p.Topic == topic && p.Committed >= 0 && !lacksOnlyMarkers {
					unread[some[i].Name] += n
				}
			}
		}
	}
	const most = 5
	for i, name := range slices.Sorted(maps.Keys(unread)) {
		if i == most {
			return append(warnings, text.CountAs(len(unread)-most, "more group has", "more groups have")+" not read some of these records.")
		}
		warnings = append(warnings, fmt.Sprintf("group %s has not read up to %d of these records. It will skip them.", name, unread[name]))
	}
	return warnings
}

package mirrors

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// stateFence fences a topic by setting mirrorconfig.TopicState to "fenced", which works only if the source runs Gracchus. Unlike
// an ACL, the setting also stops super users.
type stateFence struct{ source *kgo.Client }

// Removal returns the command with which an operator removes the fence by hand.
func (stateFence) Removal() string {
	return "gracchus config alter topic NAME --delete-config " + mirrorconfig.TopicState
}

// prepare finds the topics that are fenced already, and checks that the source would accept the fence. It changes nothing.
func (f stateFence) prepare(ctx context.Context, topics []string) (preparation, error) {
	fenced, err := f.fencedByTopic(ctx, topics)
	if err != nil {
		return preparation{}, err
	}
	err = validateTopics(ctx, f.source, topics, toState(mirrorconfig.Fenced))
	return preparation{alreadyFenced: fenced}, err
}

// fencedByTopic reports for each topic whether it is fenced. A topic that the source lacks gets no entry. It is an error if a topic is
// itself a mirror's copy, or cannot be described. The map is filled even after an error.
func (f stateFence) fencedByTopic(ctx context.Context, topics []string) (map[string]bool, error) {
	controller := toController{f.source}
	described, err := report.Describe(ctx, controller.Request, kmsg.ConfigResourceTypeTopic, topics, []string{mirrorconfig.TopicState})
	fenced := map[string]bool{}
	var copyErr error
	for name, r := range described {
		if r.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			continue
		}
		if err == nil {
			err = explain.Code(r.ErrorCode, r.ErrorMessage, "topic %s", name)
		}
		fenced[name] = false
		for _, value := range r.Configs { // has only the state, and is empty if the topic has none
			state := mirrorconfig.State(text.OrEmpty(value.Value))
			fenced[name] = state == mirrorconfig.Fenced
			if state.IsCopy() { // the source's topic is itself a copy from another cluster; promoting it ends that copying
				copyErr = fmt.Errorf("topic %s follows a mirror at the source, too; first promote it there", name)
			}
		}
	}
	if copyErr != nil {
		return fenced, copyErr
	}
	return fenced, err
}

func (f stateFence) add(ctx context.Context, topics []string) error {
	return alterTopics(ctx, f.source, topics, toState(mirrorconfig.Fenced))
}

// remove removes the fences. It tries every step even after an error, so that as many producers as possible can write again.
func (f stateFence) remove(ctx context.Context, topics []string) error {
	// Delete the setting TopicState only from fenced topics. The others may have a state that must stay, such as "promoted".
	states, readErr := f.fencedByTopic(ctx, topics)
	var fenced, others []string
	for name, isFenced := range states {
		if isFenced {
			fenced = append(fenced, name)
		} else {
			others = append(others, name)
		}
	}
	removeErr := alterTopics(ctx, f.source, fenced, toState(mirrorconfig.NoState))

	// A broker may still fence one of the other topics, if an earlier removal was interrupted before the broker heard of it.
	// Any change makes the brokers reload a topic's settings, so make a harmless one. The setting TopicUnfenced holds the state to
	// which a fenced topic returns. These topics are not fenced, so it can be deleted.
	reloadErr := alterTopics(ctx, f.source, others, deletionOf(mirrorconfig.TopicUnfenced))

	if removeErr != nil {
		return removeErr
	}
	if reloadErr != nil {
		return reloadErr
	}
	return readErr
}

// check returns an error unless all in-sync replicas obey the fence. Each of them can become the next leader.
func (f stateFence) check(ctx context.Context, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	metadata, err := admin.Metadata(ctx, f.source, topics...)
	if err != nil {
		return err
	}
	// Ask every broker for the mirror state of its replicas of the topics.
	asked := map[int32][]string{}
	for _, id := range admin.BrokerIDs(metadata) {
		asked[id] = topics
	}
	to := func(id int32) report.Send { return f.source.Broker(int(id)).Request }
	results := report.AskBrokers[[]mirrorstatus.Partition](ctx, to, kmsg.ConfigResourceTypeTopic, mirrorstatus.ConfigName, asked)
	type replica struct{ broker, partition int32 }
	var obstacles Obstacles // the partitions that are not safe yet, each with the first broker that does not obey
	for _, t := range metadata.Topics {
		name := text.OrEmpty(t.Topic)
		if err := explain.Code(t.ErrorCode, nil, "topic %s at the source", name); err != nil {
			return err
		}
		fenced := map[replica]bool{}
		for broker, byTopic := range results {
			for _, p := range byTopic[name].Report {
				fenced[replica{broker, p.Partition}] = p.State == mirrorstatus.Fenced
			}
		}
		for _, p := range t.Partitions {
			for _, broker := range p.ISR {
				if !fenced[replica{broker, p.Partition}] {
					obstacles.add(Topic{Name: name}.partitionName(int(p.Partition)), notObeyed, broker)
					break
				}
			}
		}
	}
	return obstacles.Err()
}

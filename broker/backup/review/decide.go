package review

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

var errNoReview = errors.New("this cluster was not restored, so nothing waits for a decision")

// Confirm records that the operator accepts the settings of restored topics and of their queues, and that their partitions
// without a log begin empty. It does not discard any log. If one name is wrong, it changes nothing.
func Confirm(ctx context.Context, zk *session.Client, topics []string) error {
	return update(ctx, zk, func(s *State) (ops []session.Op, err error) {
		if !s.Exists() {
			return nil, errNoReview
		}
		for _, name := range lists.Distinct(topics) {
			if err := s.checkConfirmable(name); err != nil {
				return nil, err
			}
			// A confirmed topic can need another confirmation, for example if a broker has since found a further queue.
			if t := s.Topics[name]; !t.Confirmed || t.needsConfirmation() {
				t.confirm()
				ops = append(ops, s.put(TopicPath(name), Encode(t)))
			}
		}
		return ops, nil
	})
}

// checkConfirmable returns an error if the operator cannot confirm a topic, or must do something else first.
func (s *State) checkConfirmable(name string) error {
	t, restored := s.Topics[name]
	switch {
	case !restored && s.hasStrays(name):
		return fmt.Errorf("topic %q is only in log directories: bring it back with gracchus restore --from-logs, "+
			"or give its records up with --discard", name)
	case !restored:
		return fmt.Errorf("topic %q was not restored: gracchus restore --pending lists the topics that wait", name)
	case t.Relay == RelayLost && !s.hasSettings.relays[name]:
		// The logs show that the topic forwarded its records to other topics, but the settings for that are still lost. As an
		// ordinary topic, it would accept records and never forward them.
		return fmt.Errorf("topic %q is a relay topic without its settings: "+
			"first repeat gracchus relay create for it, or delete the topic with its pending records", name)
	}
	return s.checkDeadLetters(name)
}

// checkDeadLetters returns an error if a queue of the topic seems to have lost its settings for dead letters. It seems so if the
// queue has no settings at all, although a topic with the default name of its dead letter topic exists. Without such a topic, the
// queue may never have had settings.
func (s *State) checkDeadLetters(topic string) error {
	for _, queue := range s.queuesWithoutSettings(topic) {
		letters := groupconfig.DefaultDeadLetterPrefix + queue
		if _, restored := s.Topics[letters]; restored || s.hasStrays(letters) {
			return fmt.Errorf("queue %q of topic %q has no settings, but its dead letter topic %s exists, "+
				"so it would drop the records that it should put there: first repeat gracchus group create-queue for it, "+
				"or give it any setting with gracchus group config", queue, topic, letters)
		}
	}
	return nil
}

// Discard records that the operator gives up the stray logs of topics, as brokers have reported them so far. Each broker deletes them
// at once, or at its next start. If one name is wrong, Discard changes nothing. If a broker rewrites its report meanwhile, Discard
// skips that report without an error.
func Discard(ctx context.Context, zk *session.Client, topics []string) error {
	// update calls the function again after a conflict. The operator can have seen only the state of the first call.
	var firstSeen *State
	return update(ctx, zk, func(s *State) (ops []session.Op, err error) {
		if !s.Exists() {
			return nil, errNoReview
		}
		if firstSeen == nil {
			firstSeen = s
		}
		for _, name := range lists.Distinct(topics) {
			found := false
			for broker, r := range firstSeen.Reports[name] {
				if len(r.Strays) == 0 {
					continue
				}
				found = true
				path := ReportPath(name, broker)
				// Mark the report only if the broker has not written it since the first attempt, which would have changed its Mzxid.
				// A newer report may list logs that the operator has not seen.
				if s.stats[path].Mzxid == firstSeen.stats[path].Mzxid {
					r.Discard = true
					ops = append(ops, s.putReport(name, broker, r)...)
				}
			}
			if !found {
				return nil, fmt.Errorf("no broker has reported a stray log of topic %q: "+
					"gracchus restore --pending lists the topics that wait", name)
			}
		}
		return ops, nil
	})
}

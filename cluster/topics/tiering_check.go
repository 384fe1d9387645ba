package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// tieringCheck refuses a new tiered topic unless every broker shows that it has tiered storage. A broker without it stops
// serving the topic, and does not start again while the topic exists. There is no way back to a local topic.
//
// The feature levels that brokers announce cannot show which of them have tiered storage: Kafka announces none, and a broker
// may have it turned off. The check therefore asks each broker for its setting, once for all topics of a request. It is safe for
// concurrent use.
type tieringCheck struct {
	survey func() (tieringSurvey, error)
}

type tieringSurvey struct {
	answers map[int32]error // for each registered broker; nil if it has tiered storage
	// blockingStopped has the stopped brokers that stand in the way of any new tiered topic; see blockingStoppedBrokers.
	blockingStopped []int32
}

var errNoTiering = errors.New("the broker has no tiered storage")

// tieringAsker asks the brokers whether they have tiered storage.
type tieringAsker struct {
	zk    *zkmeta.Client
	view  *cluster.View
	peers peer.Sender
}

func (a tieringAsker) newCheck(ctx context.Context) *tieringCheck {
	return &tieringCheck{sync.OnceValues(func() (tieringSurvey, error) { return a.surveyTiering(ctx) })}
}

// run checks a new tiered topic. replicas has the brokers of its replicas, which must all be running. The error names all
// brokers that stand in the way.
func (c *tieringCheck) run(replicas []int32) error {
	survey, err := c.survey()
	if err != nil {
		return err
	}
	var lacking, denying, silent []int32
	for id, err := range survey.answers {
		switch {
		case errors.Is(err, errNoTiering):
			lacking = append(lacking, id)
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			denying = append(denying, id)
		case err != nil:
			silent = append(silent, id)
		}
	}
	stopped := slices.Clone(survey.blockingStopped)
	for _, id := range replicas {
		if _, registered := survey.answers[id]; !registered {
			stopped = append(stopped, id)
		}
	}
	var reasons []string
	add := func(ids []int32, format string) {
		ids = lists.Distinct(ids)
		if len(ids) == 1 {
			reasons = append(reasons, fmt.Sprintf(format, "broker "+text.Join(ids, ", ")))
		} else if len(ids) > 1 {
			reasons = append(reasons, fmt.Sprintf(format, "brokers "+text.Join(ids, ", ")))
		}
	}
	add(lacking, "It is off on %s: set gracchus.remote.url or Kafka's settings for it there.")
	add(denying, "The brokers' user may not ask %s: allow it DescribeConfigs on the cluster.")
	add(silent, "There is no answer from %s: try again later.")
	add(stopped, "It is unknown for the stopped %s: start or decommission each stopped broker that has replicas.")
	if len(reasons) == 0 {
		return nil
	}
	return apierror.New(kerr.InvalidConfig, "A tiered topic needs tiered storage on every broker. %s", strings.Join(reasons, " "))
}

// surveyTiering asks all brokers whether they have tiered storage. It takes the list of brokers from ZooKeeper, because the
// view lags behind.
func (a tieringAsker) surveyTiering(ctx context.Context) (s tieringSurvey, err error) {
	live, unreadable, err := a.zk.Brokers.List(ctx, nil)
	if err != nil {
		return s, err
	}
	if len(unreadable) > 0 {
		return s, apierror.New(kerr.InvalidConfig, "A tiered topic needs tiered storage on every broker, "+
			"and the registration of one cannot be read.")
	}
	answers := make([]error, len(live))
	var asking sync.WaitGroup
	for i, b := range live {
		asking.Go(func() { answers[i] = a.awaitTiering(ctx, b.ID) })
	}
	asking.Wait()
	s.answers = map[int32]error{}
	for i, b := range live {
		s.answers[b.ID] = answers[i]
	}
	s.blockingStopped, err = a.blockingStoppedBrokers(ctx, s.answers)
	return s, err
}

// blockingStoppedBrokers returns the brokers that have replicas but are not registered, and so cannot be asked. They block only
// the first tiered topic: once one exists, a broker without tiered storage cannot start, and a second tiered topic makes nothing
// worse. The result is therefore empty if a tiered topic exists.
func (a tieringAsker) blockingStoppedBrokers(ctx context.Context, registered map[int32]error) ([]int32, error) {
	view := a.view.Snapshot()
	stopped := map[int32]bool{}
	for id := range view.ReplicaCounts() {
		if _, runs := registered[id]; !runs {
			stopped[id] = true
		}
	}
	if len(stopped) == 0 {
		return nil, nil
	}
	tiered, err := dynconfig.TieredTopics(ctx, a.zk.Configs) // an error matters only if no tiered topic is found
	for name := range tiered {                               // a configuration counts only if its topic exists
		if _, exists := view.Topic(name); exists {
			return nil, nil
		}
	}
	return slices.Collect(maps.Keys(stopped)), err
}

const (
	tieringBackoff = 100 * time.Millisecond
	tieringTimeout = 5 * time.Second
)

// awaitTiering repeats askTiering until the broker answers, or tieringTimeout has passed. One attempt is not enough, because
// a request to a broker that has just registered fails until the view has that broker.
func (a tieringAsker) awaitTiering(ctx context.Context, id int32) error {
	ctx, cancel := context.WithTimeout(ctx, tieringTimeout)
	defer cancel()
	for {
		err := a.askTiering(ctx, id)
		answered := err == nil || errors.Is(err, errNoTiering) || errors.Is(err, kerr.ClusterAuthorizationFailed)
		if answered {
			return err
		}
		if async.Sleep(ctx, tieringBackoff) != nil {
			return err
		}
	}
}

// askTiering returns nil if a broker says that it has tiered storage, and errNoTiering if it says that it has not.
func (a tieringAsker) askTiering(ctx context.Context, id int32) error {
	if a.peers == nil {
		return errors.New("no connections to brokers")
	}
	send := func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return a.peers.Send(ctx, peer.Target{Broker: id, Purpose: peer.ForReports}, req)
	}
	on, err := report.IsOn(ctx, send, id, remoteconfig.BrokerEnable)
	if err == nil && !on {
		return errNoTiering
	}
	return err
}

func replicasOf(topic zkmeta.TopicEntry) (ids []int32) {
	for _, p := range topic.Partitions {
		ids = append(ids, p.Replicas...)
	}
	return ids
}

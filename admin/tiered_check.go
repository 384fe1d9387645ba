package admin

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// TierFindings has the state of tiered storage in a cluster.
type TierFindings struct {
	Topics       []diagnose.TieredTopic
	Problems     []diagnose.Problem
	UnknownFacts []diagnose.UnknownFact // what was not checked
}

// CheckTiering checks the tiered topics, their metadata topic (__remote_log_metadata), and the remote store (bucket) that each
// broker reports. The result is empty if the user sees none of these. q.Metadata must have all topics of the cluster.
func CheckTiering(ctx context.Context, q TopicQuery) TierFindings {
	var reports []Reported[diagnose.Findings]
	var asking sync.WaitGroup
	asking.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, q.patience())
		defer cancel()
		reports = Reports[diagnose.Findings](ctx, q.Client, BrokerIDs(q.Metadata), report.Query{Kind: report.Problems})
	})
	topics, err := TieredTopics(ctx, q)
	asking.Wait()
	hasStore := slices.ContainsFunc(reports, func(r Reported[diagnose.Findings]) bool { return r.Report.Store != nil })
	hasMetadata := slices.ContainsFunc(q.Metadata.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return text.OrEmpty(t.Topic) == remoteconfig.MetadataTopicName
	})
	if len(topics) == 0 && !hasMetadata && !hasStore {
		return TierFindings{}
	}
	f := TierFindings{Topics: topics, Problems: diagnose.TieredTopics(topics, time.Now()), UnknownFacts: UnknownTiers(topics)}
	f.addUnknown("some topics that may be tiered", err)
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	switch {
	case len(topics) == 0: // the metadata topic matters only for tiered topics
	case !hasMetadata:
		f.addUnknown("topic "+remoteconfig.MetadataTopicName, errors.New("it does not exist yet, or this user may not see it"))
	default:
		retentionErr := f.checkMetadataRetention(ctx, q)
		f.addUnknown("the retention of topic "+remoteconfig.MetadataTopicName, retentionErr)
		f.checkMetadataReplicas(ctx, q)
	}
	f.checkBrokers(ctx, q.Client, reports)
	return f
}

// addUnknown records that something could not be checked. It does nothing if err is nil.
func (f *TierFindings) addUnknown(what string, err error) {
	if err != nil {
		f.UnknownFacts = append(f.UnknownFacts, diagnose.UnknownFact{What: what, Err: err})
	}
}

// checkMetadataRetention checks that the metadata topic keeps its records for as long as the remote segments that they describe.
func (f *TierFindings) checkMetadataRetention(ctx context.Context, q TopicQuery) error {
	from, err := q.settingsBroker(ctx)
	if err != nil {
		return err
	}
	settings, err := TopicResource(remoteconfig.MetadataTopicName).Describe(ctx, from)
	if err != nil {
		return err
	}
	retention, _ := TierRetention(settings.Text)
	f.Problems = append(f.Problems, diagnose.TierMetadataRetention(retention.Total, f.Topics)...)
	return nil
}

// checkMetadataReplicas checks that no tiered topic has more replicas than the metadata topic. A reassignment adds replicas for
// a while, and can cause a false alarm. So after a finding, it lists the reassignments and checks again without those replicas.
func (f *TierFindings) checkMetadataReplicas(ctx context.Context, q TopicQuery) {
	var adding map[topicPartition][]int32 // the replicas that reassignments add; none are known at first
	if diagnose.TierMetadataReplicas(replicationFactors(q.Metadata, adding), f.Topics) == nil {
		return
	}
	adding, _ = reassignments(ctx, q.Client) // if they cannot be listed, the finding stands
	f.Problems = append(f.Problems, diagnose.TierMetadataReplicas(replicationFactors(q.Metadata, adding), f.Topics)...)
}

// replicationFactors returns, for each topic, the lowest number of replicas among its partitions. It does not count the
// replicas that reassignments are adding.
func replicationFactors(metadata *kmsg.MetadataResponse, adding map[topicPartition][]int32) map[string]int {
	factors := map[string]int{}
	for _, t := range metadata.Topics {
		name := text.OrEmpty(t.Topic)
		for i, p := range t.Partitions {
			n := len(p.Replicas) - len(adding[topicPartition{name, p.Partition}])
			if i == 0 || n < factors[name] {
				factors[name] = n
			}
		}
	}
	return factors
}

// checkBrokers compares the brokers' stores. Kafka gives no reports (ErrNoReports). For such a broker,
// it reads the setting that turns tiering on, and the store remains unchecked.
func (f *TierFindings) checkBrokers(ctx context.Context, client *kgo.Client, reports []Reported[diagnose.Findings]) {
	const what = "the remote store of"
	var brokers []diagnose.TierBroker
	var unknownFacts brokerUnknowns
	for _, r := range reports {
		b := diagnose.TierBroker{ID: r.Broker, On: r.Report.Store != nil, Store: r.Report.Store}
		err := r.Err
		if r.Report.Hidden { // the user lacks the right to describe the cluster
			err = errHidden
		} else if errors.Is(err, ErrNoReports) {
			b.On, err = report.IsOn(ctx, client.Broker(int(b.ID)).Request, b.ID, remoteconfig.BrokerEnable)
		}
		if err != nil {
			unknownFacts.add(what, b.ID, err)
			continue
		}
		if b.On && b.Store == nil { // only the setting is known, and not the store
			unknownFacts.add(what, b.ID, ErrNoReports)
		}
		brokers = append(brokers, b)
	}
	f.Problems = append(f.Problems, diagnose.TierBrokers(brokers, f.Topics)...)
	f.UnknownFacts = append(f.UnknownFacts, unknownFacts.list()...)
}

// brokersWithoutTiering returns those of the brokers that say within a few seconds that they have no tiered storage. The
// client must route each request to the broker that the request names.
func brokersWithoutTiering(ctx context.Context, client kmsg.Requestor, brokers []int32) (ids []int32) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	lacks := make([]bool, len(brokers))
	var asking sync.WaitGroup
	for i, id := range brokers {
		asking.Go(func() {
			on, err := report.IsOn(ctx, client.Request, id, remoteconfig.BrokerEnable)
			lacks[i] = err == nil && !on
		})
	}
	asking.Wait()
	for i, id := range brokers {
		if lacks[i] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

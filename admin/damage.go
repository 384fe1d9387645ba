package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

var (
	errBrokerDown  = errors.New("it is not running")
	errCannotScrub = errors.New("brokers of Kafka neither scrub nor report damage")
)

// refusalError is a broker's reason for not carrying out a query.
type refusalError string

func (e refusalError) Error() string { return string(e) }

// AskDamage sends a query to one broker. It returns kerr.ClusterAuthorizationFailed if the user may not give the command, and
// ErrNoReports if the broker runs Kafka.
func AskDamage(ctx context.Context, client *kgo.Client, broker int32, q replicastatus.DamageQuery) (replicastatus.DamageList, error) {
	id := strconv.Itoa(int(broker))
	send := client.Broker(int(broker)).Request
	got := report.Ask[replicastatus.DamageList](ctx, send, kmsg.ConfigResourceTypeBroker, q.ConfigName(), id)[id]
	switch {
	case got.Err != nil:
		return replicastatus.DamageList{}, explainReportError(got.Err)
	case got.Report.Denied:
		return replicastatus.DamageList{}, kerr.ClusterAuthorizationFailed
	case got.Report.Error != "":
		return replicastatus.DamageList{}, refusalError(got.Report.Error)
	}
	return got.Report, nil
}

// DamageSurvey has the reports of all brokers on the damage of one topic, or of the whole cluster. Each broker knows only its own
// disks, so the survey also says about which brokers nothing is known.
type DamageSurvey struct {
	Brokers []*BrokerDamage // sorted by id

	client   *kgo.Client
	topic    string        // "" for the whole cluster
	patience time.Duration // for each response
}

// BrokerDamage is what is known of one broker.
type BrokerDamage struct {
	ID     int32
	Report replicastatus.DamageList // its latest one
	// Err says why the report is missing, old or incomplete.
	Err error

	replicas, offline int       // its replicas of the selected topics, as the metadata has them
	incomplete        error     // why some of these were not checked, although the broker responds
	responded         time.Time // when it last did; zero if never
}

// NewDamageSurvey finds the brokers that have replicas of a topic, or all brokers if topic is "". It does not ask them yet.
func NewDamageSurvey(ctx context.Context, client *kgo.Client, topic string, patience time.Duration) (*DamageSurvey, error) {
	var topics []string
	if topic != "" {
		topics = []string{topic}
	}
	metadata, err := Metadata(ctx, client, topics...)
	if err != nil {
		return nil, err
	}
	byID := map[int32]*BrokerDamage{}
	broker := func(id int32) *BrokerDamage {
		if byID[id] == nil {
			byID[id] = &BrokerDamage{ID: id, Err: errBrokerDown}
		}
		return byID[id]
	}
	for _, t := range metadata.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && topic != "" {
			return nil, explain.For(err, "", "topic %s", topic)
		}
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				broker(id).replicas++
			}
			for _, id := range p.OfflineReplicas {
				broker(id).offline++
			}
		}
	}
	for _, id := range BrokerIDs(metadata) {
		if topic == "" || byID[id] != nil {
			broker(id).Err = nil
		}
	}
	if len(byID) == 0 {
		return nil, errors.New("the metadata names no broker that could be asked")
	}
	s := &DamageSurvey{client: client, topic: topic, patience: patience}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		b := byID[id]
		if b.offline > 0 {
			b.incomplete = fmt.Errorf("%s offline", text.CountAs(b.offline, "replica is", "replicas are"))
		}
		s.Brokers = append(s.Brokers, b)
	}
	return s, nil
}

// Read asks all running brokers for their reports.
func (s *DamageSurvey) Read(ctx context.Context) { s.ask(ctx, s.running(), false) }

// StartScrub makes all running brokers check their replicas of the topic. It returns kerr.ClusterAuthorizationFailed if the user
// may not do that.
func (s *DamageSurvey) StartScrub(ctx context.Context) error {
	s.ask(ctx, s.running(), true)
	for _, b := range s.Brokers {
		if errors.Is(b.Err, kerr.ClusterAuthorizationFailed) {
			return b.Err
		}
		logs := 0
		for _, scrub := range b.Report.Scrubs {
			logs += scrub.Partitions
		}
		if b.incomplete == nil && logs < b.replicas {
			b.incomplete = fmt.Errorf("it has the logs of only %d of its %s", logs, text.Count(b.replicas, "replica"))
		}
	}
	return nil
}

func (s *DamageSurvey) running() []*BrokerDamage {
	return slices.DeleteFunc(slices.Clone(s.Brokers), func(b *BrokerDamage) bool { return errors.Is(b.Err, errBrokerDown) })
}

func (s *DamageSurvey) ask(ctx context.Context, brokers []*BrokerDamage, scrub bool) {
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	lists, errs := AskAll(brokers, func(b *BrokerDamage) (replicastatus.DamageList, error) {
		return AskDamage(ctx, s.client, b.ID, replicastatus.DamageQuery{Topic: s.topic, Scrub: scrub})
	})
	for i, b := range brokers {
		b.Err = errs[i]
		if errors.Is(b.Err, ErrNoReports) {
			b.Err = errCannotScrub
		}
		if b.Err == nil {
			b.update(lists[i])
		}
	}
}

// update stores a new report. A broker that crashes just after the start of a check can forget it, and then shows no check or an older
// one.
func (b *BrokerDamage) update(list replicastatus.DamageList) {
	for _, old := range b.Report.Scrubs {
		goesOn := func(s replicastatus.Scrub) bool {
			return s.Topic == old.Topic && s.Directory == old.Directory && !s.Began.Before(old.Began)
		}
		if old.Runs() && !slices.ContainsFunc(list.Scrubs, goesOn) {
			b.incomplete = fmt.Errorf("it has forgotten the check of %s, for example in a crash", old.Topic)
		}
	}
	b.Report = list
	b.responded = time.Now()
}

// Unknown returns why the broker may have damage that its report lacks, or nil.
func (b *BrokerDamage) Unknown() error {
	if b.Err != nil {
		return b.Err
	}
	return b.incomplete
}

// Unchecked is like Unknown, but also returns the error of a check of a topic.
func (b *BrokerDamage) Unchecked() error {
	if err := b.Unknown(); err != nil {
		return err
	}
	for _, scrub := range b.Report.Scrubs {
		if scrub.Error != "" {
			return errors.New(scrub.Error)
		}
	}
	return nil
}

// Open counts the entries of damage that are not resolved yet, including those that the reports omit.
func (s *DamageSurvey) Open() (n int) {
	for _, b := range s.Brokers {
		n += b.Report.Omitted
		for _, d := range b.Report.Damage {
			if !d.State.Ended() {
				n++
			}
		}
	}
	return n
}

package single

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/background"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// The cells that measure the scrubber. Only this build of Gracchus takes part.
const (
	scrubbing     = "the scrubber runs"
	idleScrubbing = "idle, the scrubber at work"
)

const cpuWithoutScrubber = "cpu ms/min without the scrubber"

// startScrubs lets the scrubber check a topic on request. It then reads at its highest rate, which is faster than in a usual pass.
func startScrubs(b *runner.Bench, subject, topic string) (background.NextEpisode, error) {
	c, name := runner.Cluster{b.Start(subject)}, b.Topic()
	if err := setup.CreateTopics(c.Addr(), 1, topic, name); err != nil {
		return nil, err
	}
	if _, err := fillBacklog(b, c.Addr(), name); err != nil {
		return nil, err
	}
	return func() (background.Episode, error) {
		return background.Episode{Work: func() error { return scrub(c.Addr(), name) }, CleanUp: func() error { return nil }}, runner.WriteBack(b)
	}, nil
}

func withClient(addr string, do func(context.Context, *kgo.Client) error) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	return do(ctx, client)
}

// scrub checks a topic, and waits for the end.
func scrub(addr, topic string) error {
	return withClient(addr, func(ctx context.Context, client *kgo.Client) error {
		survey, err := admin.NewDamageSurvey(ctx, client, topic, timeout.Response)
		if err != nil {
			return err
		}
		if err := survey.StartScrub(ctx); err != nil {
			return err
		}
		// survey.Wait notices the end up to a second late, and these quiet latencies would count.
		broker := survey.Brokers[0]
		for broker.Unchecked() == nil && broker.Report.Scrubs[0].Runs() {
			time.Sleep(100 * time.Millisecond)
			survey.Read(ctx)
		}
		return broker.Unchecked()
	})
}

// idleScrubberCell measures an idle broker with the scrubber off, and during a pass. Each partition gets one record first. The
// short period starts the pass at once, and the rate is the one that the defaults give so small a directory.
func idleScrubberCell(b *runner.Bench, many setup.ManyPartitions) error {
	if !b.Wants(idleScrubbing) {
		return nil
	}
	b.Progress.Say(idleScrubbing)
	c := b.Running[results.Ours]
	if err := produceOneEach(c.Addr(), many); err != nil {
		return err
	}
	idleAt := func(rate string) (results.Values, error) {
		if err := setScrubRate(c.Addr(), rate); err != nil {
			return nil, err
		}
		if err := runner.WriteBack(b); err != nil {
			return nil, err
		}
		return process.IdleFor(b.Scale.Periodic, c.Pids()...)
	}
	time.Sleep(b.Scale.Idle) // the work for the new records ends
	rounds, err := b.WarmRounds(idleScrubbing, results.CPUPerMinute, b.Scale.LongRounds,
		[]runner.Turn{{Subject: results.Ours, Measure: func() (results.Values, error) {
			without, err := idleAt("0")
			if err != nil {
				return nil, err
			}
			with, err := idleAt("1048576")
			return results.Values{results.CPUPerMinute: with[results.CPUPerMinute], cpuWithoutScrubber: without[results.CPUPerMinute]}, err
		}}})
	if err != nil {
		return err
	}
	b.Add(results.Cell{Name: idleScrubbing, Rounds: rounds})
	return nil
}

func produceOneEach(addr string, many setup.ManyPartitions) error {
	return withClient(addr, func(ctx context.Context, client *kgo.Client) error {
		var records []*kgo.Record
		for _, topic := range many.Topics {
			for p := range int32(many.Each) {
				records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("idle")})
			}
		}
		return client.ProduceSync(ctx, records...).FirstErr()
	})
}

// setScrubRate waits until the scrubber is off, or at work.
func setScrubRate(addr, rate string) error {
	return withClient(addr, func(ctx context.Context, client *kgo.Client) error {
		altered, err := kadm.NewClient(client).AlterBrokerConfigs(ctx, []kadm.AlterConfig{
			{Name: "gracchus.log.scrub.period.ms", Value: new("1000")},
			{Name: "gracchus.log.scrub.max.bytes.per.second", Value: &rate},
		})
		for _, a := range altered {
			err = errors.Join(err, a.Err)
		}
		if err != nil {
			return err
		}
		brokers, err := admin.Brokers(ctx, client)
		if err != nil {
			return err
		}
		applied := poll.Within(timeout.Load).Reaches(func() bool {
			list, err := admin.AskDamage(ctx, client, brokers.Brokers[0].NodeID, replicastatus.DamageQuery{})
			if err != nil {
				return false
			}
			if d := list.Directories[0]; rate != "0" {
				return !d.Off && d.Pass.Runs()
			}
			return list.Directories[0].Off
		})
		if !applied {
			return fmt.Errorf("the scrubber has not taken the rate %s after %v", rate, timeout.Load)
		}
		return nil
	})
}

package mirrors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// flow is a mirror of Gracchus, or a replication flow of MirrorMaker. It copies the topics that begin with its name.
type flow struct {
	name, source string
	linger       time.Duration // of MirrorMaker's producer
}

func (f flow) pattern() string { return f.name + ".*" }

// sites are a source and a target. Each subject has its own source, so that only one of them copies at a time.
type sites struct {
	subject string
	source  *harness.Broker
	target  runner.Cluster // the broker, and MirrorMaker if the subject has it
}

// copiers returns the subjects that copy topics in a cell.
func copiers(b *runner.Bench, cell string) []string {
	if b.WithPeers() && (b.Scale.MirrorMakerInAll || cell == BacklogCell && b.Wants(cell)) {
		return append(b.Builds(), results.MirrorMaker)
	}
	return b.Builds()
}

// startTarget starts the target site. The topics of the flows must exist at the source.
func (s *sites) startTarget(b *runner.Bench, flows []flow, more ...string) {
	b.Progress.Say("starting " + s.subject)
	if s.subject == results.MirrorMaker {
		broker := b.Launch(results.Kafka4, b.Options(more...))
		s.target = runner.Cluster{broker, {Process: startMirrorMaker(b, broker.Addr, flows)}}
		b.Running[s.subject] = s.target
		return
	}
	dir := b.TempDir()
	s.target = runner.Cluster{b.Start(s.subject, append(more, "gracchus.mirror.sources.dir="+dir)...)}
	for _, f := range flows {
		runner.WriteFile(b, dir, f.name+".properties", "bootstrap.servers="+f.source+"\n")
		harness.Run(b, timeout.Admin, exec.Command(cmp.Or(s.target[0].Options.Binary, harness.Binary(b)),
			"mirror", "create", f.name, "--topics", f.pattern(), "--yes", "--bootstrap-server", s.target.Addr()))
	}
}

func (s *sites) destroy() { append(runner.Cluster{s.source}, s.target...).Destroy() }

// copier is the process that fetches from the source.
func (s *sites) copier() *harness.Broker { return s.target[len(s.target)-1] }

// untilCopied waits until each partition of the target ends where the source's does. It returns the sum of these offsets.
// MirrorMaker keeps the offsets too, because the topics have no gaps. So a lost or repeated record is an error.
func (s *sites) untilCopied(topic string) (records int64, err error) {
	var want kadm.ListedOffsets
	if err := untilEnds(s.source.Addr, topic, func(ends kadm.ListedOffsets) error { want = ends; return nil }); err != nil {
		return 0, err
	}
	want.Each(func(end kadm.ListedOffset) { records += end.Offset })
	return records, untilEnds(s.target.Addr(), topic, func(ends kadm.ListedOffsets) error {
		for p, end := range want[topic] {
			if got, found := ends.Lookup(topic, p); !found || got.Offset != end.Offset {
				return fmt.Errorf("the copy of partition %d ends at %d, and the source at %d", p, got.Offset, end.Offset)
			}
		}
		return nil
	})
}

// untilEnds waits until a topic exists, and its end offsets pass a check.
func untilEnds(addr, topic string, check func(kadm.ListedOffsets) error) error {
	if err := (runner.Cluster{{Addr: addr}}).UntilLed(topic); err != nil { // the admin client would remember a missing topic
		return err
	}
	return setup.WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		err := poll.Within(timeout.Load).Every(20 * time.Millisecond).Try(func() error {
			ends, err := admin.ListEndOffsets(ctx, topic)
			if err := errors.Join(err, ends.Error()); err != nil {
				return err
			}
			return check(ends)
		})
		if err != nil {
			return fmt.Errorf("%s after %v: %w", topic, timeout.Load, err)
		}
		return nil
	})
}

// copyOneEach produces a record to each partition of the source, and waits until the target has them all.
func (s *sites) copyOneEach(many setup.ManyPartitions) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.source.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	var records []*kgo.Record
	for _, topic := range many.Topics {
		for p := range int32(many.Each) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p})
		}
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	for _, topic := range many.Topics {
		if _, err := s.untilCopied(topic); err != nil {
			return err
		}
	}
	return nil
}

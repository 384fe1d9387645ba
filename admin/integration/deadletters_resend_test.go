package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// office is a broker with the topics jobs, mails and dlq.
type office struct {
	t        *testing.T
	cfg      *client.Config
	cl       *client.Client
	outcomes []string // that the last run has reported
}

// newOffice starts a simulated broker.
func newOffice(t *testing.T) *office {
	kafka := simulator.Start(t, simulator.Topic("jobs", 2), simulator.Topic("mails", 1), simulator.Topic("dlq", 1))
	return connectOffice(t, simulator.MemberAddress(1), kafka.Clients.Dial)
}

// newRealOffice is newOffice for a test that needs zstd, whose pools of codecs do not work in a bubble.
func newRealOffice(t *testing.T) *office {
	kafka := brokertest.Start(t, brokertest.Topic("jobs", 2), brokertest.Topic("mails", 1), brokertest.Topic("dlq", 1))
	return connectOffice(t, kafka.Addr, func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})
}

func connectOffice(t *testing.T, address string, dial func(context.Context, string) (net.Conn, error)) *office {
	cfg, err := client.Load(address, "")
	o := &office{t: t, cfg: cfg}
	o.must(err)
	cfg.DialTCP = dial
	o.cl = o.connect(append(records.ReaderOptions(), kgo.DefaultProduceTopic("dlq"))...)
	return o
}

func (o *office) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *office) connect(opts ...kgo.Opt) *client.Client {
	cl, err := o.cfg.Connect(o.t.Context(), opts...)
	o.must(err)
	o.t.Cleanup(cl.Close)
	return cl
}

// letter returns a letter of the group workers about the record at source, such as jobs:1:7.
func letter(source, value string, headers ...string) *kgo.Record {
	place := strings.Split(source, ":")
	r := &kgo.Record{}
	if value != "" {
		r.Value = []byte(value)
	}
	headers = append([]string{sharestatus.HeaderTopic, place[0], sharestatus.HeaderPartition, place[1], sharestatus.HeaderOffset, place[2], sharestatus.HeaderGroup, "workers"}, headers...)
	for pair := range slices.Chunk(headers, 2) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: pair[0], Value: []byte(pair[1])})
	}
	return r
}

func (o *office) post(letters ...*kgo.Record) {
	o.must(o.cl.ProduceSync(o.t.Context(), letters...).FirstErr())
}

func (o *office) reader(committed bool) deadletters.ReadFunc {
	return func(ctx context.Context, topic string, partition int32, next, end int64, deliver func([]*kgo.Record) error) error {
		return (&records.Reader{Client: o.cl.Client, Committed: committed}).Read(ctx, []records.Span{{Topic: topic, Partition: partition, Next: next, End: end}}, deliver)
	}
}

func (o *office) resender(execute bool) *deadletters.Resender {
	o.outcomes = nil
	r := &deadletters.Resender{
		Group: "workers", Topic: "dlq", Targets: kadm.TopicsSet{"jobs": {0: {}, 1: {}}, "mails": {0: {}}},
		Admin: kadm.NewClient(o.cl.Client), Timeout: time.Minute,
		Read: o.reader(false), ReadStable: o.reader(true),
		Report: func(l deadletters.Letter) { o.outcomes = append(o.outcomes, fmt.Sprint(l.Offset, " ", l.Outcome)) },
	}
	if execute {
		r.Producer = o.connect(r.ProducerOptions()...).Client
	}
	return r
}

func (o *office) wantOutcomes(want ...string) {
	o.t.Helper()
	if !slices.Equal(o.outcomes, want) {
		o.t.Errorf("the outcomes are %q, want %q", o.outcomes, want)
	}
}

// read returns the records of a partition with their headers.
func (o *office) read(topic string, partition int32, committed bool) (lines []string) {
	ends, err := kadm.NewClient(o.cl.Client).ListEndOffsets(o.t.Context(), topic)
	o.must(err)
	o.must((&records.Reader{Client: o.cl.Client, Committed: committed}).Read(o.t.Context(), []records.Span{{Topic: topic, Partition: partition, End: ends[topic][partition].Offset}}, func(all []*kgo.Record) error {
		for _, r := range all {
			text := string(r.Value[:min(len(r.Value), 10)])
			for _, h := range r.Headers {
				text += " " + strings.TrimPrefix(h.Key+"=", deadletters.SourceHeader+"=") + string(h.Value)
			}
			lines = append(lines, text)
		}
		return nil
	}))
	return lines
}

func (o *office) wantRecords(topic string, partition int32, committed bool, want ...string) {
	o.t.Helper()
	if got := o.read(topic, partition, committed); !slices.Equal(got, want) {
		o.t.Errorf("%s-%d has %q, want %q", topic, partition, got, want)
	}
}

func (o *office) wantCount(want int64) {
	o.t.Helper()
	err := poll.Within(20 * time.Second).Try(func() error { // the offsets of a transaction appear with its markers
		got := admin.CountLetters(o.t.Context(), o.cl.Client, map[string]string{"workers": "dlq"})["workers"]
		if got != (admin.Counted{Letters: want}) {
			return fmt.Errorf("the count is %+v, want %d", got, want)
		}
		return nil
	})
	if err != nil {
		o.t.Error(err)
	}
}

func TestEachLetterOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		o.post(
			letter("jobs:1:7", "a", "trace", "x", deadletters.SourceHeader, "dlq:0:99"), letter("jobs:1:7", "a"), letter("jobs:0:1", ""),
			letter("jobs:0:2", "theirs", sharestatus.HeaderGroup, "others"), kgo.StringRecord("no letter"), letter("jobs:-1:3", "b"),
			letter("jobs:0:4", "c"), letter("jobs:1:7", "d"),
		)
		o.must(o.resender(false).Run(t.Context()))
		o.wantOutcomes("0 sent", "1 duplicate", "2 no-copy", "4 not-a-letter", "5 not-a-letter", "6 sent", "7 sent")
		o.wantRecords("jobs", 1, false)
		o.wantCount(8)

		r := o.resender(true)
		r.Max = 2
		o.must(r.Run(t.Context()))
		o.wantOutcomes("0 sent", "1 duplicate", "2 no-copy", "4 not-a-letter", "5 not-a-letter", "6 sent")
		o.wantCount(1)
		o.must(o.resender(true).Run(t.Context()))
		o.wantOutcomes("7 sent")
		o.must(o.resender(true).Run(t.Context()))
		o.wantOutcomes()
		o.wantRecords("jobs", 0, false, "c dlq:0:6")
		o.wantRecords("jobs", 1, false, "a trace=x dlq:0:0", "d dlq:0:7")
		o.wantCount(0)
	})
}

// A transaction fails after some of its records are in the log. The workers get each record once at both
// isolation levels, also if the next run ends before it has passed them all.
func TestInterruptedRun(t *testing.T) {
	for _, committed := range []bool{false, true} {
		t.Run(strconv.FormatBool(committed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				o := newOffice(t)
				setPolicy := func(policy string) {
					_, err := kadm.NewClient(o.cl.Client).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}, "mails")
					o.must(err)
					poll.Until(t, "the policy has an effect", func() bool {
						err := o.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "mails", Value: []byte("probe")}).FirstErr()
						return (err != nil) == (policy == "compact")
					})
				}
				run := func(most int64) error {
					r := o.resender(true)
					r.ReadCommitted, r.Max = committed, most
					return r.Run(t.Context())
				}
				o.post(letter("jobs:0:0", "a"), letter("mails:0:0", "m"), letter("jobs:0:1", "b"))
				first := o.resender(true)
				read := first.Read
				first.ReadCommitted = committed
				first.Read = func(ctx context.Context, topic string, partition int32, next, end int64, deliver func([]*kgo.Record) error) error {
					setPolicy("compact") // which refuses records without a key; the run has read the settings already
					return read(ctx, topic, partition, next, end, deliver)
				}
				if err := first.Run(t.Context()); !errors.Is(err, kerr.InvalidRecord) || !strings.Contains(err.Error(), "offset 1 of partition 0 has no key") {
					t.Fatal("the error is", err)
				}
				o.wantOutcomes()
				o.wantRecords("jobs", 0, false, "a dlq:0:0", "b dlq:0:2")
				setPolicy("delete")
				o.must(run(1))
				o.must(run(0))
				o.wantCount(0)
				o.wantRecords("jobs", 0, committed, "a dlq:0:0", "b dlq:0:2")
				if mails := slices.DeleteFunc(o.read("mails", 0, false), func(r string) bool { return r == "probe" }); len(mails) != 1 {
					t.Errorf("mails has %q", mails)
				}
			})
		})
	}
}

func TestLaterRunFencesEarlierOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		large := strings.Repeat("x", 200<<10) // each gets its own transaction
		o.post(letter("jobs:0:0", "a"+large), letter("jobs:0:1", "b"+large))
		first := o.resender(true)
		first.Report = func(deadletters.Letter) { o.must(o.resender(true).Run(t.Context())) }
		if err := first.Run(t.Context()); !errors.Is(err, kerr.ProducerFenced) && !errors.Is(err, kerr.InvalidProducerEpoch) {
			t.Error("the error is", err)
		}
		o.wantRecords("jobs", 0, false, "axxxxxxxxx dlq:0:0", "bxxxxxxxxx dlq:0:1")
	})
}

func TestLettersThatStopARun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		old := letter("jobs:0:0", "old")
		old.Timestamp = time.Now().Add(-2 * time.Hour)
		o.post(letter("jobs:0:9", "theirs", sharestatus.HeaderGroup, "others"), old, letter("jobs:0:1", "a"), letter("payments:0:0", "forged"), letter("jobs:0:2", "b"))
		run := func(stop deadletters.Outcome, pass ...deadletters.Outcome) {
			t.Helper()
			r := o.resender(true)
			r.OldBefore, r.Skip = time.Now().Add(-time.Hour), pass
			err := r.Run(t.Context())
			if stopped, ok := errors.AsType[*deadletters.StoppedError](err); ok && stopped.Outcome != stop || !ok && (err != nil || stop != "") {
				t.Fatalf("the error is %v, want a stop at %q", err, stop)
			}
		}
		run(deadletters.Old)
		run(deadletters.Old)
		run(deadletters.OtherTopic, deadletters.Old)
		o.wantOutcomes("1 old", "2 sent")
		run(deadletters.OtherTopic)
		run("", deadletters.OtherTopic)
		o.wantOutcomes("3 other-topic", "4 sent")
		o.wantRecords("jobs", 0, false, "a dlq:0:2", "b dlq:0:4")
	})
}

func TestLetterAboveTheLimitOfRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		limit := []admin.Property{{Name: "max.decompressed.message.bytes", Value: "1000"}}
		o.must(admin.TopicResource("mails").Alter(t.Context(), o.cl, limit, nil))
		o.post(letter("mails:0:0", strings.Repeat("x", 1500)))
		err := o.resender(true).Run(t.Context())
		if !errors.Is(err, kerr.InvalidRecord) || !strings.Contains(err.Error(), "max.decompressed.message.bytes") {
			t.Error("the error is", err)
		}
	})
}

package integration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// cluster is a cluster with a client that may do everything.
type cluster struct {
	*simulator.Cluster
	t      *testing.T
	client *kgo.Client
	kadm   *kadm.Client
}

func start(t *testing.T, opts ...simulator.Option) *cluster {
	opts = append(opts, simulator.User("root", "secret"), simulator.User("guest", "secret"), simulator.Property("super.users", "User:root"),
		simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"))
	c := &cluster{Cluster: simulator.Start(t, opts...), t: t}
	c.client = c.connect("root")
	c.kadm = kadm.NewClient(c.client)
	return c
}

func (c *cluster) connect(user string, opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	opts = append(opts, kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	return c.Client(opts...)
}

func (c *cluster) produce(topic string, partition int32, records int) {
	c.t.Helper()
	var all []*kgo.Record
	for range records {
		all = append(all, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("x")})
	}
	must(c.t, c.client.ProduceSync(c.t.Context(), all...).FirstErr())
}

// setOffsets gives a group an offset in each of the first partitions of a topic.
func (c *cluster) setOffsets(g admin.Group, topic string, at ...int64) {
	c.t.Helper()
	offsets := kadm.Offsets{}
	for partition, offset := range at {
		offsets.AddOffset(topic, int32(partition), offset, -1)
	}
	poll.UntilNil(c.t, "the group takes the offsets", func() error { // the coordinator starts with the first request
		failed, err := admin.SetGroupOffsets(c.t.Context(), c.kadm, g, offsets)
		if len(failed) > 0 {
			return &failed[0]
		}
		return err
	})
}

func (c *cluster) metadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	return admin.Metadata(ctx, c.client)
}

func consumerGroup(name string) admin.Group { return admin.Group{Name: name, Type: admin.ClassicGroup} }

func shareGroup(name string) admin.Group { return admin.Group{Name: name, Type: admin.ShareGroup} }

// patience is the time for each step. No test waits for its end.
const patience = time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expect compares the printed form of values, which spaces separate.
func expect(t *testing.T, want string, values ...any) {
	t.Helper()
	if got := strings.TrimSuffix(fmt.Sprintln(values...), "\n"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// lagText returns the partitions of a group as "topic-partition committed/end".
func lagText(lag admin.GroupLag) (texts []string) {
	for _, p := range slices.SortedFunc(slices.Values(lag.Partitions), admin.PartitionLag.Compare) {
		texts = append(texts, fmt.Sprintf("%s-%d %d/%d", p.Topic, p.Partition, p.Committed, p.End))
	}
	return texts
}

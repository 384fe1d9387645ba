package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestRelayProblems(t *testing.T) {
	t.Parallel()
	kafka := brokertest.Start(t, brokertest.Topic("out", 1), brokertest.Topic("checks", 1), brokertest.Topic("gone", 1))
	cl, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addr), kgo.DefaultProduceTopic("in"))
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(cl, err)
	defer cl.Close()
	admin, text := kadm.NewClient(cl), kadm.StringPtr
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": text("compact")}, "failed")) // it refuses records without a key
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{
		"gracchus.relay.enable": text("true"), "gracchus.relay.failed.topic": text("failed"), "gracchus.relay.check.topic": text("checks"),
		"gracchus.relay.check.backoff.ms": text("100,100,3600000"), "gracchus.relay.route.out": text("#"), "gracchus.relay.route.gone": text("#"),
	}, "in"))
	await := func(done func(Report) bool) (r Report) {
		poll.Every(50*time.Millisecond).UntilNil(t, "the expected report", func() error {
			r = examine(t, kafka.Addr, nil)
			if !done(r) {
				return fmt.Errorf("got %+v", r)
			}
			return nil
		})
		return r
	}
	check(t, await(func(r Report) bool {
		return slices.Contains(r.Good, "Nothing holds up 1 relay topic, with 0 pending records.")
	}))

	must(admin.DeleteTopic(t.Context(), "gone"))
	await(func(r Report) bool { return len(r.Problems) == 1 })
	half := &kgo.Record{Headers: []kgo.RecordHeader{{Key: "relay.action", Value: []byte("half")}, {Key: "relay.id", Value: []byte("a")}}}
	must(nil, cl.ProduceSync(t.Context(), half, kgo.StringRecord("blocked")).FirstErr())
	r := await(func(r Report) bool { return len(r.Problems) == 3 })
	slices.SortFunc(r.Problems, func(a, b diagnose.Problem) int { return strings.Compare(a.Check.String(), b.Check.String()) })
	check(t, r, "relay-blocked: Topic failed does not take 1 copy", "relay-missing-topic: gracchus relay route remove in gone",
		"relay-unanswered: the service that reads checks")
}

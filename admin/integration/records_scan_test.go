package integration

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/broker/simulator"
)

func TestTopicRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		cluster := simulator.Start(t, simulator.Topic("orders", 1))
		connect := func(options ...kgo.Opt) *kgo.Client {
			return cluster.Client(append(options, kgo.DefaultProduceTopic("orders"))...)
		}
		plain, transactional := connect(), connect(kgo.TransactionalID("shop"))
		send := func(cl *kgo.Client, value string) { must(cl.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr()) }
		send(plain, "deleted")
		send(plain, "plain")
		must(transactional.BeginTransaction())
		send(transactional, "aborted")
		must(transactional.EndTransaction(ctx, kgo.TryAbort))
		must(transactional.BeginTransaction())
		send(transactional, "open") // at offset 4, after the marker
		deleted, err := kadm.NewClient(plain).DeleteRecords(ctx, kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}})
		must(errors.Join(err, deleted.Error()))

		topic, err := records.Open(ctx, plain, "orders")
		must(err)
		for _, test := range []struct {
			end       int64
			committed bool
			want      string
			err       error
		}{
			{5, false, "plain aborted open", nil},
			{4, true, "plain", nil},
			{5, true, "plain", kerr.OffsetNotAvailable},
			{6, false, "plain aborted open", kerr.OffsetNotAvailable},
		} {
			var got []string
			err := topic.Read(ctx, 0, 0, test.end, test.committed, func(group []*kgo.Record) error {
				for _, r := range group {
					got = append(got, string(r.Value))
				}
				return nil
			})
			if strings.Join(got, " ") != test.want || !errors.Is(err, test.err) {
				t.Errorf("until %d, committed %t: got %q, %v; want %q, %v", test.end, test.committed, got, err, test.want, test.err)
			}
		}
	})
}

package browser

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// evil is text that would run if it became a part of a page. Users can put it into names of groups and
// clients, and into keys, values and headers. Names of topics cannot have it.
const evil = `<script>alert("evil")</script><img src=x onerror=alert(1)>`

// startBroker starts a broker with some content and returns the address of its console, and its own.
func startBroker(t *testing.T, properties ...string) (console, broker string) {
	t.Helper()
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	b := harness.StartGracchus(t, harness.Options{Properties: append(properties, "metrics.listener="+address)})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	fill(ctx, t, b.Addr)
	fillRelay(ctx, t, b.Addr)
	fillQueue(ctx, t, b.Addr)
	return "http://" + address, b.Addr
}

func fill(ctx context.Context, t *testing.T, broker string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.TransactionalID("shop"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ClientID(evil))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err = admin.CreateTopic(ctx, 3, 1, nil, "orders")
	must(err)
	_, err = admin.CreateTopic(ctx, 1, 1, nil, "empty")
	must(err)
	transaction := func(end kgo.TransactionEndTry, records ...*kgo.Record) {
		t.Helper()
		must(client.BeginTransaction())
		for _, r := range records {
			r.Topic = "orders"
		}
		must(client.ProduceSync(ctx, records...).FirstErr())
		must(client.EndTransaction(ctx, end))
	}
	var many []*kgo.Record
	for i := range 200 {
		many = append(many, &kgo.Record{Partition: int32(i % 3), Key: fmt.Appendf(nil, "order-%d", i), Value: fmt.Appendf(nil, `{"id":%d,"customer":{"name":"Tiberius","city":"Roma"},"items":[{"sku":"grain","amount":%d}],"note":""}`, i, i*7)})
	}
	transaction(kgo.TryCommit, many...)
	transaction(kgo.TryAbort, &kgo.Record{Partition: 0, Key: []byte("aborted"), Value: []byte("never happened")})
	transaction(kgo.TryCommit,
		&kgo.Record{Partition: 0, Key: []byte(evil), Value: []byte(evil), Headers: []kgo.RecordHeader{{Key: evil, Value: []byte(evil)}, {Key: "trace", Value: []byte("4bf92f3577b34da6")}}},
		&kgo.Record{Partition: 0, Key: []byte("order-3")},
		&kgo.Record{Partition: 0, Key: []byte{0, 0, 0, 42}, Value: []byte{0xde, 0xad, 0xbe, 0xef, 0}},
		&kgo.Record{Partition: 0, Key: []byte("long"), Value: []byte(strings.Repeat("All work and no play. ", 40_000))},
	)
	offsets := kadm.Offsets{}
	for partition := range int32(3) {
		offsets.AddOffset("orders", partition, 10, -1)
	}
	must(admin.CommitAllOffsets(ctx, evil, offsets))
}

// fillRelay adds a relay topic with a timer, a half message, and a record that has failed.
func fillRelay(ctx context.Context, t *testing.T, broker string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic("shop.in"), kgo.ConsumeTopics("shop.failed"), kgo.MetadataMinAge(100*time.Millisecond))
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(client, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	for _, name := range []string{"shop.failed", "shop.checks", "shop.eu"} {
		must(admin.CreateTopic(ctx, 1, 1, nil, name))
	}
	settings := map[string]*string{}
	for name, value := range map[string]string{
		"enable": "true", "failed.topic": "shop.failed", "check.topic": "shop.checks",
		"route.shop.eu": "order.*.eu | order.# & region:eu", "route.empty": evil,
	} {
		settings["gracchus.relay."+name] = &value
	}
	must(admin.CreateTopic(ctx, 2, 1, settings, "shop.in"))
	must(nil, client.ProduceSync(ctx,
		&kgo.Record{Key: []byte("order.new.eu"), Headers: []kgo.RecordHeader{{Key: "relay.delay.ms", Value: []byte("3600000")}}},
		&kgo.Record{Key: []byte("order.paid.eu"), Headers: []kgo.RecordHeader{{Key: "relay.action", Value: []byte("half")}, {Key: "relay.id", Value: []byte(evil)}}},
		&kgo.Record{Key: []byte("other." + evil), Value: []byte(evil)},
	).FirstErr())
	client.ForceMetadataRefresh()
	must(nil, client.PollRecords(ctx, 1).Err())
}

// fillQueue adds a queue whose worker has accepted, rejected and released records, a queue without
// workers, and a group with the protocol consumer.
func fillQueue(ctx context.Context, t *testing.T, broker string) {
	t.Helper()
	for _, args := range [][]string{
		{"mailers", "--topic", "mails", "--retry", "1h,2h", "--lock", "1m", "--dead-letters"},
		{"auditors " + evil, "--topic", "orders"},
	} {
		harness.Run(t, time.Minute, exec.Command(harness.Binary(t), append([]string{"group", "create-queue", "-b", broker}, args...)...))
	}
	connect := func(opts ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(broker), kgo.ClientID(evil))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	worker := connect(kgo.ShareGroup("mailers"), kgo.ConsumeTopics("mails"), kgo.DefaultProduceTopic("mails"))
	for i := range 20 {
		worker.Produce(ctx, kgo.KeyStringRecord(fmt.Sprint("mail-", i), evil), nil)
	}
	if err := worker.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	for left := 20; left > 0 && ctx.Err() == nil; {
		for mail := range worker.PollFetches(ctx).RecordsAll() {
			mail.Ack([]kgo.AckStatus{kgo.AckAccept, kgo.AckAccept, kgo.AckRelease, kgo.AckReject, kgo.AckRelease}[mail.Offset%5])
			left--
		}
	}
	member := connect(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ServerSideBalancer())
	if err := cmp.Or(worker.FlushAcks(ctx), member.PollFetches(ctx).Err()); err != nil {
		t.Fatal(err)
	}
}

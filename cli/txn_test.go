package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/txn"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Without verification a partition takes a batch that its coordinator does not know, as older brokers do.
const verification = "transaction.partition.verification.enable"

func useQuickAborts(t *testing.T) {
	before := txn.SecondLook
	txn.SecondLook = 0
	t.Cleanup(func() { txn.SecondLook = before })
}

func newKafkaClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	if os.Getenv(connect.FileVariable) != "" {
		opts = append(opts, kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism()))
	}
	cl, err := newClient(append(opts, kgo.SeedBrokers(os.Getenv(connect.ServersVariable)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// sendLateBatch opens a transaction in partition 0 without telling a coordinator.
func sendLateBatch(t *testing.T, topic string, producerID int64, epoch int16) {
	t.Helper()
	b := record.NewBuilder().SetProducer(producerID, epoch, 0).SetTransactional(true)
	b.Append(time.Now().UnixMilli(), nil, []byte("late"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = new("late"), -1, 30_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp, err := req.RequestWith(t.Context(), newKafkaClient(t, kgo.MaxVersions(kversion.V3_9_0())).SeedBrokers()[0])
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("the late batch: %+v, %v", resp, err)
	}
}

// beginTransaction writes a record to each topic, and leaves the transaction open.
func beginTransaction(t *testing.T, id string, topics ...string) (cl *kgo.Client, producerID int64) {
	t.Helper()
	cl = newKafkaClient(t, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("of " + id)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	producerID, _, _ = cl.ProducerID(t.Context()) // it has one after a record
	return cl, producerID
}

func committedValues(t *testing.T, want, topic string) {
	t.Helper()
	expect(t, want, "", "consume", topic, "--exit", "--isolation-level", "read_committed")
}

func TestHangingTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useQuickAborts(t)
		useBroker(t, verification+"=false")
		mustRun(t, "topic", "create", "orders", "payments")
		expect(t, "", "", "txn", "list")
		expect(t, "[]\n", "", "txn", "abort", "--hanging", "--json")
		live, liveID := beginTransaction(t, "billing", "payments")
		expect(t, "", "before\n", "produce", "orders")
		sendLateBatch(t, "orders", 4017, 3)
		expect(t, "", "after\n", "produce", "orders")
		committedValues(t, "before\n", "orders")

		listed := decode[[]txn.Shown](t, "txn", "list", "--json")
		if len(listed) != 2 || listed[0].State != "Hanging" || listed[0].TransactionalID != nil || listed[1].State != "Ongoing" || *listed[1].TimeoutMS != 600_000 {
			t.Fatalf("listed: %+v", listed)
		}
		if got := run(t, "", "txn", "list", "--hanging"); !strings.HasPrefix(got.out, "-\t4017\tHanging\t") || !strings.HasSuffix(got.out, "\t1\t2\n") || strings.Count(got.out, "\n") != 1 {
			t.Errorf("with --hanging: %+v", got)
		}
		expect(t, "-\t4017\tHanging\torders\t0\t1\t2\n", "", "txn", "describe", "--producer-id", "4017")
		expect(t, fmt.Sprintf("billing\t%d\tOngoing\tpayments\t0\t0\t1\n", liveID), "", "txn", "describe", "billing")
		refused(t, exit.NotFound, "write --producer-id 4017", "txn", "describe", "4017")
		refused(t, exit.NotFound, "no transaction of producer 9", "txn", "abort", "billing", "--producer-id", "9")
		refused(t, exit.Usage, "needs either --hanging", "txn", "abort")
		refused(t, exit.Usage, "needs either --hanging", "txn", "abort", "billing", "--hanging")

		const advice = "gracchus txn abort --producer-id 4017"
		if got := run(t, "", "doctor"); got.code != exit.Failures || !strings.Contains(got.out, advice) {
			t.Errorf("doctor: %+v", got)
		}

		expect(t, "aborted the transaction of producer 4017 in 1 partition\n", "", "txn", "abort", "--hanging")
		committedValues(t, "before\nafter\n", "orders")
		if got := run(t, "", "doctor"); strings.Contains(got.out, "hangs") {
			t.Errorf("doctor afterwards: %+v", got)
		}

		// A late batch of a producer that is alive hangs, too. Its abort must not touch the producer's transaction.
		_, epoch, _ := live.ProducerID(t.Context())
		sendLateBatch(t, "orders", liveID, epoch)
		expect(t, fmt.Sprintf("aborted the transaction of producer %d in 1 partition\n", liveID), "", "txn", "abort", "billing")
		if err := live.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
		awaitExactly(t, "", "txn", "list", "--open")
		committedValues(t, "of billing\n", "payments")
		refused(t, exit.NotFound, "has no open transaction", "txn", "abort", "billing")
	})
}

func TestAbortOfOngoingTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useQuickAborts(t)
		useBroker(t)
		mustRun(t, "topic", "create", "orders", "payments")
		producer, _ := beginTransaction(t, "billing", "orders", "payments")
		expect(t, "", "after\n", "produce", "orders")
		expect(t, "aborted the transaction of billing in 2 partitions\n", "", "txn", "abort", "billing")
		if err := producer.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
			t.Error("the producer has committed an aborted transaction")
		}
		committedValues(t, "after\n", "orders")
		committedValues(t, "", "payments")
		expect(t, "", "", "txn", "list", "--open")
	})
}

// ListTransactions leaves out the ids that a user may not see. Such a transaction must not count as hanging.
func TestHiddenTransactionIsNotAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useQuickAborts(t)
		useCluster(t, simulator.User("alice", "secret"), simulator.Property(verification, "false"),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("allow.everyone.if.no.acl.found", "true"))
		t.Setenv(connect.FileVariable, writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
			"sasl.jaas.config="+jaas.Plain+` required username="alice" password="secret";`))
		mustRun(t, "topic", "create", "orders")
		_, id := beginTransaction(t, "secret-1", "orders")
		rule := []string{"--deny-principal", "User:alice", "--operation", "Describe", "--transactional-id", "secret-", "--resource-pattern-type", "prefixed"}
		mustRun(t, append([]string{"acl", "add"}, rule...)...)
		awaitExactly(t, fmt.Sprintf("-\t%d\tUnknown\torders\t0\t0\t1\n", id), "txn", "describe", "--producer-id", fmt.Sprint(id))
		refused(t, exit.Failed, "ACLs may hide it", "txn", "abort", "--hanging")
		refused(t, exit.Failed, "add --force", "txn", "abort", "--producer-id", fmt.Sprint(id))
		sendLateBatch(t, "orders", 4017, 0)
		expect(t, "aborted the transaction of producer 4017 in 1 partition\n", "", "txn", "abort", "--producer-id", "4017", "--force")

		mustRun(t, append([]string{"acl", "remove"}, rule...)...)
		sendLateBatch(t, "orders", 4018, 0)
		awaitExactly(t, "-\t4018\tHanging\torders\t0\t3\t1\n", "txn", "describe", "--producer-id", "4018")
	})
}

// mustRun runs a command that must succeed, and returns its output.
func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	got := run(t, "", args...)
	if got.code != 0 {
		t.Fatalf("gracchus %s: %+v", strings.Join(args, " "), got)
	}
	return got.out
}

// awaitExactly repeats a command until it succeeds with this output.
func awaitExactly(t *testing.T, want string, args ...string) {
	t.Helper()
	poll.Every(20*time.Millisecond).UntilNil(t, "gracchus "+strings.Join(args, " "), func() error {
		if got := run(t, "", args...); got.code != 0 || got.out != want {
			return fmt.Errorf("got %+v, want %q", got, want)
		}
		return nil
	})
}

// scramProperties writes a file for --command-config.
func scramProperties(t *testing.T, options string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required " + options + ";\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

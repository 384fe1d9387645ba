package compat

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestRepairCommands runs the commands of docs/reference/repair.md with Gracchus and with Kafka.
func TestRepairCommands(t *testing.T) {
	t.Parallel()
	o := harness.Options{Properties: []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "transaction.partition.verification.enable=false"}}
	t.Run("Gracchus", func(t *testing.T) {
		o, console := o, fmt.Sprint("127.0.0.1:", harness.FreePort(t))
		o.Properties = append([]string{"metrics.listener=" + console}, o.Properties...)
		b := harness.StartGracchus(t, o)
		prepareRepair(t, b)
		poller.Until(t, "the console shows the transaction that hangs", func() bool {
			resp, err := http.Get("http://" + console + "/problems")
			if err != nil {
				return false
			}
			defer resp.Body.Close()
			page, _ := io.ReadAll(resp.Body) // a part of the page will do
			return strings.Contains(string(page), "gracchus txn abort --producer-id 4017")
		})
		repair(t, b)
	})
	t.Run("Kafka", func(t *testing.T) {
		o := o
		o.ZooKeeper = harness.ZooKeeper(t)
		b := harness.StartKafka(t, o)
		prepareRepair(t, b)
		repair(t, b)
	})
}

// prepareRepair leaves a transaction that hangs in the topic orders, one that is open in payments, and a group.
func prepareRepair(t *testing.T, b *harness.Broker) {
	createTopic(t, b, "orders", 1, nil)
	createTopic(t, b, "payments", 1, nil)
	runCommands(t, b, "seq 2000 | gracchus produce orders; gracchus group reset-offsets billing --topic orders --to-offset 1990 --execute")
	putAsideFile(t, b.Options.Dirs[0], "orders-0", 1999)
	producer := franz(t, b, kgo.TransactionalID("billing-1"), kgo.TransactionTimeout(10*time.Minute))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	produceOne(t, producer, "payments", 0)

	now := time.Now().UnixMilli()
	const transactional = 1 << 4
	late := sealed(kmsg.RecordBatch{Magic: 2, Attributes: transactional, PartitionLeaderEpoch: -1, ProducerID: 4017, NumRecords: 1,
		FirstTimestamp: now, MaxTimestamp: now, Records: appendRecord(nil, kmsg.Record{Value: []byte("late")})})
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = new("late"), -1, 30_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: late}}}}
	resp, err := req.RequestWith(within(t, time.Minute), franz(t, b, kgo.MaxVersions(harness.Version1Transactions())))
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("the late batch: %+v, %v", resp, err)
	}
	runCommands(t, b, "echo after | gracchus produce orders")
}

func repair(t *testing.T, b *harness.Broker) {
	runDocumented(t, b, `(gracchus doctor || true)  # shows gracchus txn abort --producer-id 4017
gracchus group list --lag | cut -f 1,4 | tr '\t' =  # prints: billing=12`)
	ran := 0
	local := strings.NewReplacer("/var/lib/gracchus", b.Options.Dirs[0], "gracchus user add", "echo secret | gracchus user add",
		"undo.json", filepath.Join(t.TempDir(), "undo.json")) // each line runs in its own folder
	for _, block := range harness.Page(t, "docs/reference/repair.md").Fenced() {
		for line := range strings.Lines(block.Text) {
			line = local.Replace(strings.TrimSpace(line))
			runDocumented(t, b, line)
			if ran++; strings.Contains(line, "abort --hanging") {
				runDocumented(t, b, "gracchus consume orders --offset 1999 --exit --isolation-level read_committed  # prints: 2000, after")
			}
		}
	}
	if ran < 12 {
		t.Errorf("docs/reference/repair.md has only %d commands", ran)
	}
	runDocumented(t, b, `gracchus txn list --open  # prints nothing
gracchus consume orders --exit  # prints nothing
gracchus consume payments --exit --isolation-level read_committed  # prints nothing
gracchus group list  # prints nothing
gracchus user list -b 127.0.0.1:9092  # prints nothing`)
}

// TestProtectZnodes closes the znodes of a cluster that began without zookeeper.set.acl.
func TestProtectZnodes(t *testing.T) {
	t.Parallel()
	zk, dirs := fmt.Sprint("127.0.0.1:", harness.FreePort(t)), []string{t.TempDir()}
	as := func(user string) string {
		return loginFile(t, map[string]string{"Server": digestModule + ` required user_kafka="secret" user_other="secret"`,
			"Client": fmt.Sprintf(`%s required username=%q password="secret"`, digestModule, user)})
	}
	command := func(login, line, want string, succeeds bool) {
		t.Helper()
		cmd := exec.Command(harness.Binary(t), append(strings.Fields(line), "--override", "zookeeper.connect="+zk)...)
		cmd.Dir, cmd.Env, cmd.Stdin = t.TempDir(), append(os.Environ(), "KAFKA_OPTS="+login), strings.NewReader("password")
		if said, err := cmd.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(said), want) {
			t.Fatalf("%s: error %v, output %s; want %q", line, err, said, want)
		}
	}
	const protect = "protect-znodes --override zookeeper.set.acl=true"
	o := harness.Options{Dirs: dirs, JavaOpts: as("kafka"), Properties: []string{"gracchus.zookeeper.listen=" + zk}}
	b := harness.StartGracchus(t, o)
	command(as("kafka"), "protect-znodes", "need zookeeper.set.acl=true", false)
	command(as("kafka"), protect, "broker 1 runs without zookeeper.set.acl=true", false)
	b.StopCleanly(t)
	o.Properties = append(o.Properties, "zookeeper.set.acl=true")
	b = harness.StartGracchus(t, o)
	command(as("other"), protect, "would be locked out", false)
	command("", "user add alice", "added user alice", true) // the old znodes are still open
	command(as("kafka"), protect, "protected ", true)
	command("", "user add alice", "/config/users", false)
	command(as("kafka"), "user add alice", "changed the password", true)
	createTopic(t, b, "orders", 1, nil)
}

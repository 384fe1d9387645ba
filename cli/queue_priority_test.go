package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestPriorityOnThreeBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3))

		simulator.Step(t, "new topics get the same replicas", func() {
			for i := range 4 { // the brokers would choose at random
				wantWarning(t, "", strings.ReplaceAll("group create-queue qN --topic urgentN --topic normalN --priority urgentN,normalN", "N", fmt.Sprint(i)))
				if urgent, normal := replicasOf(t, fmt.Sprint("urgent", i)), replicasOf(t, fmt.Sprint("normal", i)); fmt.Sprint(urgent) != fmt.Sprint(normal) {
					t.Errorf("the topics have the replicas %v and %v", urgent, normal)
				}
			}
			succeed(t, strings.Repeat("n\n", 20), "produce", "normal0")
			succeed(t, strings.Repeat("u\n", 20), "produce", "urgent0")
			got := succeedLine(t, "", "consume urgent0 normal0 --queue q0 --max-messages 40").out
			if want := strings.Repeat("u\n", 20) + strings.Repeat("n\n", 20); got != want {
				t.Errorf("the worker got %q", got)
			}
		})
		simulator.Step(t, "a move changes a leader", func() {
			r := replicasOf(t, "normal1")[0]
			const move = "topic move normal1 --partition 0 --to %d,%d,%d"
			wantWarning(t, "", fmt.Sprintf(move, r[0], r[2], r[1]))
			wantWarning(t, "after these moves, the priority of queue q1 does not work", fmt.Sprintf(move, r[1], r[0], r[2]))
		})
		simulator.Step(t, "beside an existing topic", func() {
			succeedLine(t, "", "topic create old --partitions 2 --replication-factor 2")
			awaitTopic(t, c, "old", 2)
			old := replicasOf(t, "old")
			wantWarning(t, "", "group create-queue q --topic first --topic old --priority first,old")
			wantWarning(t, "", "group create-queue q --topic last --partitions 3 --replication-factor 3")
			if got := replicasOf(t, "first"); fmt.Sprint(got) != fmt.Sprint(old) {
				t.Errorf("the new topic has the replicas %v, want %v", got, old)
			}
			last := replicasOf(t, "last")
			for i := range int32(3) {
				if len(last[i]) != 3 || fmt.Sprint(last[i][:2]) != fmt.Sprint(old[i%2]) {
					t.Errorf("partition %d has the replicas %v beside %v", i, last[i], old)
				}
			}
			refused(t, exit.Failed, "larger than", strings.Fields("group create-queue q --topic many --replication-factor 4")...)
			refused(t, exit.Failed, "partitions", strings.Fields("group create-queue q --topic many --partitions 2000000000")...)
		})
		simulator.Step(t, "different leaders", func() {
			succeedLine(t, "", "topic create narrow --partitions 1")
			succeedLine(t, "", "topic create wide --partitions 3")
			awaitTopic(t, c, "wide", 3)
			const want = "the jobs of topic narrow do not come before those of 2 partitions"
			wantWarning(t, want, "group create-queue apart --topic narrow --topic wide --priority narrow,wide")
			awaitOutput(t, want, "doctor", "--json")
			wantWarning(t, "", "group config apart --priority wide,narrow")
			if out := run(t, "", "doctor", "--json").out; strings.Contains(out, "queue-priority") {
				t.Errorf("doctor still warns:\n%s", out)
			}
			wantWarning(t, want, "group config apart --priority narrow")
		})
	})
}

// replicasOf returns the replicas of each partition of a topic.
func replicasOf(t *testing.T, topic string) map[int32][]int32 {
	t.Helper()
	client, err := newClient(kgo.SeedBrokers(strings.Split(os.Getenv(connect.ServersVariable), ",")...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	metadata, err := admin.Metadata(t.Context(), client, topic)
	if err != nil || len(metadata.Topics[0].Partitions) == 0 {
		t.Fatalf("topic %s: %+v, %v", topic, metadata, err)
	}
	replicas := map[int32][]int32{}
	for _, p := range metadata.Topics[0].Partitions {
		replicas[p.Partition] = p.Replicas
	}
	return replicas
}

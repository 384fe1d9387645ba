package cli

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/topic"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The tests with real processes, load and Kafka are in compat-tests/cluster.
func TestMovesAndTheirRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.Brokers(3), simulator.Topic("orders", 3))
		succeed := func(args ...string) {
			t.Helper()
			if got := run(t, "", args...); got.code != 0 {
				t.Fatalf("gracchus %v: %+v", args, got)
			}
		}
		brokers := decode[cluster.Described](t, "cluster", "--json").Brokers
		if len(brokers) != 3 || brokers[2].Version != "Gracchus "+release.Version() || brokers[2].Replicas != 3 || brokers[2].FreeBytes == nil {
			t.Errorf("the brokers are %+v", brokers)
		}
		succeed("config", "alter", "topic", "orders", "--add-config", "min.insync.replicas=2")
		refused(t, exit.Failed, "too few brokers", "cluster", "decommission", "3", "--execute")
		refused(t, exit.Failed, "min.insync.replicas=2", "topic", "alter", "orders", "-r", "1", "--execute")
		refused(t, exit.NotFound, "there is no broker 9", "cluster", "decommission", "9")
		refused(t, exit.NotFound, "there is no topic other", "topic", "move", "other", "--to", "1")
		refused(t, exit.NotFound, "there is no partition orders-3", "topic", "move", "orders", "--to", "1", "--partition", "3")
		refused(t, exit.Usage, "a broker twice", "topic", "move", "orders", "--to", "1,2", "--from", "2")
		refused(t, exit.Usage, "one command each", "topic", "alter", "orders", "-r", "2", "-p", "4")
		refused(t, exit.Usage, `--throttle "50"`, "cluster", "balance", "--throttle", "50")

		// Without --execute nothing changes.
		for range 2 {
			if got := decode[cluster.ExecutedPlan](t, "topic", "alter", "orders", "-r", "2", "--json"); len(got.Moves) != 3 || got.Executed {
				t.Fatalf("the plan is %+v", got)
			}
		}
		succeed("topic", "alter", "orders", "-r", "2", "--execute")

		// A list of throttled replicas that would be too long is * during the move. And a broker that is down keeps its note.
		client, err := newClient(kgo.SeedBrokers(firstBroker))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		cl := moves.Cluster{Client: client, Timeout: time.Minute}
		var many []plan.Move
		for i := range int32(5000) {
			many = append(many, plan.Move{ID: plan.ID{Topic: "orders", Partition: i}, From: []int32{1}, To: []int32{3}})
		}
		const list = "leader.replication.throttled.replicas"
		succeed("config", "alter", "topic", "orders", "--add-config", list+"=1:1")
		if err := moves.NewMover(cl).Throttle.Set(t.Context(), many, 1e6); err != nil {
			t.Fatal(err)
		}
		configOf := func() map[string]string {
			return decode[[]topic.Described](t, "topic", "describe", "orders", "--json")[0].Config
		}
		if got := configOf()[list]; got != "*" {
			t.Errorf("during the move the list is %.50q", got)
		}
		c.StopBroker(3)
		if got := decode[cluster.EndedMoves](t, "cluster", "resume", "--json"); !slices.Equal(got.ThrottledBrokers, []int32{3}) {
			t.Errorf("with broker 3 down: %+v", got)
		}
		if got := configOf(); got[list] != "1:1" || len(got) != 2 {
			t.Errorf("after the move the configuration is %v", got)
		}

		// A broker that is lost can be decommissioned.
		refused(t, exit.Failed, "broker 3 does not run", "cluster", "balance")
		succeed("cluster", "decommission", "3", "--execute")
		c.StartBroker(3)
		succeed("cluster", "resume")
		if got := decode[cluster.ListedMoves](t, "cluster", "moves", "--json"); len(got.Moves)+len(got.ThrottledBrokers) > 0 {
			t.Errorf("at the end: %+v", got)
		}

		// If the controller refuses a move, no throttle stays.
		state, err := cl.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		toUnknownBroker := plan.Move{ID: state.Partitions[0].ID, From: state.Partitions[0].Replicas, To: []int32{1, 9}}
		_, err = moves.NewMover(cl).Start(t.Context(), plan.Plan{Moves: []plan.Move{toUnknownBroker}}, 1e6)
		if left, _ := moves.NewMover(cl).Throttle.Brokers(t.Context()); err == nil || !strings.Contains(err.Error(), "not alive") || len(left) > 0 {
			t.Errorf("a move to broker 9: %v, and the brokers %v are throttled", err, left)
		}
	})
}

// awaitTopic waits until each broker knows the partitions of a new topic.
func awaitTopic(t *testing.T, c *simulator.Cluster, topic string, partitions int) {
	t.Helper()
	for _, address := range c.Addresses() {
		client, err := newClient(kgo.SeedBrokers(address))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		poll.UntilNil(t, "the broker at "+address+" knows topic "+topic, func() error {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client.SeedBrokers()[0])
			if err != nil {
				return err
			}
			isComplete := func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == topic && len(t.Partitions) == partitions }
			if !slices.ContainsFunc(resp.Topics, isComplete) {
				return fmt.Errorf("its metadata lacks the %d partitions", partitions)
			}
			return nil
		})
	}
}

// slowMoves starts three brokers with the topic ballast on broker 1. A throttle of 1kB holds its moves back for minutes.
func slowMoves(t *testing.T) (*simulator.Cluster, moves.Cluster) {
	c := useCluster(t, simulator.Brokers(3), simulator.Property("replica.fetch.max.bytes", "20000"))
	client, err := newClient(kgo.SeedBrokers(firstBroker), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(20_000))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	topic := kmsg.CreateTopicsRequestTopic{Topic: "ballast", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}}
	if resp, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 60_000}).RequestWith(t.Context(), client); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	awaitTopic(t, c, "ballast", 1)
	var records []*kgo.Record
	for range 200 {
		records = append(records, &kgo.Record{Topic: "ballast", Value: make([]byte, 10_000)})
	}
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return c, moves.Cluster{Client: client, Timeout: time.Minute}
}

func ballastMove(from, to int32) plan.Plan {
	return plan.Plan{Moves: []plan.Move{{ID: plan.ID{Topic: "ballast"}, From: []int32{from}, To: []int32{to}}}}
}

func TestOnlyOneOfTwoPlansBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, cl := slowMoves(t)
		var starting sync.WaitGroup
		var errs [2]error
		for i := range int32(2) {
			starting.Go(func() { _, errs[i] = moves.NewMover(cl).Start(t.Context(), ballastMove(1, 2+i), 1000) })
		}
		starting.Wait()
		winner := slices.Index(errs[:], nil)
		if winner < 0 || errs[1-winner] == nil || !strings.Contains(errs[1-winner].Error(), "while partitions are moving") {
			t.Fatalf("two plans at once: %v", errs)
		}
		// A command whose own moves have ended leaves the throttle to this plan.
		if _, taken, err := moves.NewMover(cl).Throttle.RemoveIfIdle(t.Context()); err != nil || !taken {
			t.Errorf("the throttle was removed during a move: %v", err)
		}
		if got := decode[cluster.ListedMoves](t, "cluster", "moves", "--json"); len(got.Moves) != 1 || got.Moves[0].To[0] != int32(2+winner) || len(got.ThrottledBrokers) != 2 {
			t.Errorf("the plan for broker %d has won, but: %+v", 2+winner, got)
		}
		decode[cluster.EndedMoves](t, "cluster", "resume", "--throttle", "100MB", "--json")
		if _, err := moves.NewMover(cl).Start(t.Context(), ballastMove(1, int32(3-winner)), 1000); err == nil || !strings.Contains(err.Error(), "since the plan was made") {
			t.Errorf("a plan from before the move: %v", err)
		}

		// The locks of commands that were killed: one has expired.
		for _, until := range []time.Duration{-time.Hour, time.Hour} {
			err := cl.WithLock(t.Context(), func() error { // its end waits until all brokers know the other lock
				if got := run(t, "", "config", "alter", "broker", "--default", "--add-config", fmt.Sprintf("gracchus.moves.lock/%d/a=true", time.Now().Add(until).Unix())); got.code != 0 {
					return fmt.Errorf("%+v", got)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		impatient := moves.Cluster{Client: cl.Client, Timeout: time.Second}
		if err := impatient.WithLock(t.Context(), func() error { return nil }); err == nil || !strings.Contains(err.Error(), "another command is starting moves") {
			t.Errorf("the error is %v, want that another command is starting moves", err)
		}
		decode[cluster.EndedMoves](t, "cluster", "cancel", "--json")
		if got := run(t, "", "config", "describe", "broker"); got.code != 0 || strings.Contains(got.out, "gracchus.moves") || strings.Contains(got.out, "throttled") {
			t.Errorf("at the end: %+v", got)
		}
	})
}

func TestTargetThatDiesDuringAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cl := slowMoves(t)
		if _, err := moves.NewMover(cl).Start(t.Context(), ballastMove(1, 3), 1000); err != nil {
			t.Fatal(err)
		}
		c.StopBroker(3)
		poll.Every(20*time.Millisecond).UntilNil(t, "the moves wait for their target", func() error {
			if got := run(t, "", "cluster", "moves"); !strings.Contains(got.err, "Moves wait for broker 3") {
				return fmt.Errorf("got %+v", got)
			}
			return nil
		})
		if got := decode[cluster.EndedMoves](t, "cluster", "cancel", "--json"); len(got.Moves) != 1 || !slices.Equal(got.ThrottledBrokers, []int32{3}) {
			t.Errorf("the cancellation: %+v", got)
		}
		if got := decode[cluster.ExecutedPlan](t, "topic", "move", "ballast", "--from", "1", "--execute", "--json"); !got.Finished || len(got.Moves) != 1 || !slices.Equal(got.Moves[0].To, []int32{2}) {
			t.Errorf("the next plan: %+v", got)
		}
		if got := run(t, "", "consume", "ballast", "--exit"); len(got.out) != 200*10_001 {
			t.Errorf("%d bytes are left: %s", len(got.out), got.err)
		}
	})
}

package clusters

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	longestPause    = "ms longest answer of the controller"
	longestCreation = "ms longest creation"
	untilMoved      = "s until moved, at most 30"
)

const reassignCell = "one request moves all partitions"

// otherWorkEvery is the time between two requests for other work of the controller during the moves.
const otherWorkEvery = 20 * time.Millisecond

// movesLimit ends a measurement whose moves take longer. Its values are then lower bounds. Kafka may
// need minutes.
const movesLimit = 30 * time.Second

// ReassignScenario moves many partitions, with one replica each, to other brokers. One request
// names all of them. Meanwhile the controller gets small requests, which it answers when it has done a
// part of the moves. The slowest answer shows how long it is kept from other work. The scenario also
// creates small topics. For these, the brokers must have time, too.
//
// The clusters run one after the other, because an idle one takes time from the other, too. All files are
// in memory: ZooKeeper syncs each change, and the disk of a virtual machine sometimes takes some tenths of
// a second for it.
func ReassignScenario(b *runner.Bench) error {
	b.InMemory = true
	b.HeapGiB = runner.ClusterHeapGiB
	rounds := make([]results.Round, b.Scale.Rounds)
	for i, subject := range b.Brokers {
		b.Progress.At(i, len(b.Brokers), subject)
		n := len(rounds)
		if subject == results.Kafka {
			n = 1 // it needs minutes
		}
		all, err := reassign(b, subject, n)
		if err != nil {
			return fmt.Errorf("%s, %s: %w", reassignCell, subject, err)
		}
		for i, values := range all {
			if rounds[i] == nil {
				rounds[i] = results.Round{}
			}
			rounds[i][subject] = values
		}
	}
	b.Add(results.Cell{Name: reassignCell, Kind: results.RareEvent, Rounds: rounds})
	return nil
}

// reassign measures one kind of cluster n times, and ends it.
func reassign(b *runner.Bench, subject string, n int) ([]results.Values, error) {
	c, err := b.StartCluster(subject)
	if err != nil {
		return nil, err
	}
	if err := runner.WarmForEvent(b, subject); err != nil {
		return nil, err
	}
	var topics []string
	for range setup.ManyTopics {
		topics = append(topics, b.Topic())
		b.Progress.Say(fmt.Sprintf("creating %d partitions: %s", b.Scale.Partitions, subject))
		// Kafka's controller cannot create all at once.
		if err := createUnreplicated(c.Addr(), b.Scale.Partitions/setup.ManyTopics, topics[len(topics)-1]); err != nil {
			return nil, fmt.Errorf("create partitions: %w", err)
		}
	}
	var all []results.Values
	for i := range n {
		b.Progress.Say(fmt.Sprintf("%s, round %d of %d: %s", reassignCell, i+1, n, subject))
		values, err := reassignOnce(b, c, topics)
		if err != nil {
			return nil, err
		}
		all = append(all, values)
	}
	for _, broker := range c {
		broker.Kill() // Kafka's brokers cannot stop cleanly while so many partitions move
	}
	return all, nil
}

func createUnreplicated(addr string, partitions int, topic string) error {
	return setup.WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		created, err := admin.CreateTopics(ctx, int32(partitions), 1, nil, topic)
		return errors.Join(err, created.Error())
	})
}

// reassignOnce moves each partition to the next broker.
func reassignOnce(b *runner.Bench, c runner.Cluster, topics []string) (values results.Values, err error) {
	err = setup.WithAdmin(c.Addr(), func(ctx context.Context, admin *kadm.Client) error {
		known, err := admin.ListTopics(ctx, topics...)
		if err = errors.Join(err, known.Error()); err != nil {
			return err
		}
		var moves kadm.AlterPartitionAssignmentsReq
		known.EachPartition(func(p kadm.PartitionDetail) {
			moves.Assign(p.Topic, p.Partition, []int32{p.Replicas[0]%int32(len(c)) + 1})
		})
		questions := repeat(c, func(ctx context.Context, admin *kadm.Client, _ int) error {
			_, err := admin.ListPartitionReassignments(ctx, kadm.TopicsSet{topics[0]: {0: {}}})
			return err
		})
		prefix := b.Topic()
		creations := repeat(c, func(ctx context.Context, admin *kadm.Client, i int) error {
			created, err := admin.CreateTopics(ctx, 1, 1, nil, fmt.Sprintf("%s-%d", prefix, i))
			return errors.Join(err, created.Error())
		})
		begin := time.Now()
		moved := moveAll(ctx, admin, moves, time.Second/2)
		took := time.Since(begin)
		answer, failed := questions()
		creation, err := creations()
		values = results.Values{longestPause: answer.Seconds() * 1e3, longestCreation: creation.Seconds() * 1e3, untilMoved: took.Seconds()}
		return errors.Join(moved, failed, err)
	})
	return values, err
}

// moveAll sends the request and waits until no partition moves any more, or until movesLimit. every is the
// time between two questions whether they move. With many partitions, each takes the controller's time, too.
func moveAll(ctx context.Context, admin *kadm.Client, moves kadm.AlterPartitionAssignmentsReq, every time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, movesLimit)
	defer cancel()
	moving := kadm.TopicsSet{}
	for topic, partitions := range moves {
		for p := range partitions {
			moving.Add(topic, p)
		}
	}
	accepted, err := admin.AlterPartitionAssignments(ctx, moves)
	if err == nil {
		err = accepted.Error()
	}
	for {
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		var left kadm.ListPartitionReassignmentsResponses
		if left, err = admin.ListPartitionReassignments(ctx, moving); err == nil && len(left) == 0 {
			return nil
		}
		time.Sleep(every)
	}
}

// repeat calls do again and again, one call after the other, until the returned function is called. That
// function returns the time of the slowest call.
func repeat(c runner.Cluster, do func(ctx context.Context, admin *kadm.Client, i int) error) (stop func() (time.Duration, error)) {
	ctx, end := context.WithCancel(context.Background())
	result := make(chan error, 1)
	var slowest time.Duration
	go func() {
		result <- setup.WithAdmin(c.Addr(), func(_ context.Context, admin *kadm.Client) error {
			due := time.NewTicker(otherWorkEvery)
			defer due.Stop()
			for i := 0; ; i++ {
				begin := time.Now()
				err := do(ctx, admin, i)
				slowest = max(slowest, time.Since(begin)) // also if it has no answer yet
				if ctx.Err() != nil {
					return nil
				}
				if err != nil {
					return fmt.Errorf("other work during the moves: %w", err)
				}
				<-due.C
			}
		})
	}()
	return func() (time.Duration, error) {
		end()
		err := <-result
		return slowest, err
	}
}

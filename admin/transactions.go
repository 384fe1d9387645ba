package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// This file finds the open transactions of a cluster, and those among them that hang. It takes three steps:
//
//  1. The leaders report the partitions in which a producer has an open transaction.
//  2. The coordinators describe their transactions. A partition from step 1 that is in none of them is an "orphan".
//  3. The leaders are asked about the orphans again, because a transaction may simply have ended between the first two steps.
//
// An orphan that is still open in step 3 hangs: its coordinator will never end it. That is certain, because a coordinator adds
// a partition to a transaction before the first record, and removes it only after the marker. But if step 2 may have missed
// the producer's transactional id, the orphan gets the state UnknownOwner instead.

// Transactions is what a cluster says about its transactions.
type Transactions struct {
	List []diagnose.Transaction
	// LeaderErr is the error of a leader that is missing or has not given its offsets, so that its partitions were not examined. It is
	// separate from Err, because other health checks report such leaders.
	LeaderErr error
	// Err is any other reason why List may be incomplete.
	Err error
}

// HeldBack returns the transactions that are open in the partitions of a Metadata response, and so hold back records from
// read_committed consumers. patience is the timeout of each of the three steps.
func HeldBack(ctx context.Context, client *kgo.Client, metadata *kmsg.MetadataResponse, patience time.Duration) Transactions {
	s := transactionSearch{client: client, patience: patience}
	s.askLeaders(ctx, metadata)
	if len(s.open) == 0 {
		return s.found
	}
	s.describe(ctx, s.openProducers()) // an error only makes the orphans uncertain, and step 3 marks them as such
	s.addHanging(ctx)
	s.found.List = slices.DeleteFunc(s.found.List, func(t diagnose.Transaction) bool { return t.HeldBack() == 0 })
	return s.found
}

// AllTransactions is like HeldBack, and also returns all other transactional ids.
func AllTransactions(ctx context.Context, client *kgo.Client, metadata *kmsg.MetadataResponse, patience time.Duration) Transactions {
	s := transactionSearch{client: client, patience: patience}
	s.askLeaders(ctx, metadata)
	s.describe(ctx, nil) // all producers
	if s.found.Err == nil {
		s.found.Err = s.listErr
	}
	s.addHanging(ctx)
	return s.found
}

// transactionSearch collects the results of the three steps.
type transactionSearch struct {
	client   *kgo.Client
	patience time.Duration // the timeout of each step
	found    Transactions
	open     []openPartition // from the leaders, sorted by producer
	listErr  error           // why found.List may lack transactional ids
}

// askLeaders is step 1.
func (s *transactionSearch) askLeaders(ctx context.Context, metadata *kmsg.MetadataResponse) {
	// In a large cluster, the leaders are asked in turns. Each turn reports progress, which restarts this timeout.
	ctx, cancel := progress.WithTimeout(ctx, s.patience)
	defer cancel()
	fromLeaders := openPartitions(ctx, s.client, metadata)
	s.open = fromLeaders.open
	s.found = Transactions{LeaderErr: fromLeaders.offsetsErr, Err: fromLeaders.producersErr}
}

func (s *transactionSearch) openProducers() (ids []int64) {
	for _, o := range s.open {
		ids = append(ids, o.producerID)
	}
	return slices.Compact(ids)
}

// describe is step 2.
func (s *transactionSearch) describe(ctx context.Context, producers []int64) {
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	s.found.List, s.listErr = askCoordinators(ctx, s.client, producers)
}

// addHanging is step 3.
func (s *transactionSearch) addHanging(ctx context.Context) {
	orphans := addOffsets(s.found.List, s.open)
	if len(orphans) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	orphans = withoutCopies(ctx, s.client, orphans)
	openOrphans, err := stillOpen(ctx, s.client, orphans)
	s.found.List = append(s.found.List, hangingTransactions(ctx, s.client, openOrphans, s.found.List, s.listErr)...)
	if s.found.Err == nil {
		s.found.Err = err
	}
}

// withoutCopies removes the partitions of topics that a mirror copies. Their transactions belong to the source's coordinators,
// so they only look like orphans here.
func withoutCopies(ctx context.Context, client *kgo.Client, open []openPartition) []openPartition {
	var topics []string
	for _, o := range open {
		topics = append(topics, o.Topic)
	}
	isCopy := func(r kmsg.DescribeConfigsResponseResource) bool {
		state := mirrorconfig.StateOf(valuesOf(r))
		return state.IsCopy() && !state.TakesWrites()
	}
	topics = lists.Distinct(topics)
	// The error is ignored: a topic whose settings cannot be read counts as an ordinary topic.
	described, _ := describeTopicsIf(ctx, client, topics, isCopy, mirrorconfig.TopicState)
	return slices.DeleteFunc(open, func(o openPartition) bool { return isCopy(described[o.Topic]) })
}

// askCoordinators returns the transactions of these producers. An empty list of producers means all. The result is
// sorted by transactional id, and can be incomplete after an error.
func askCoordinators(ctx context.Context, client *kgo.Client, producers []int64) ([]diagnose.Transaction, error) {
	describer := kadm.NewClient(client)
	listed, err := describer.ListTransactions(ctx, producers, nil)
	if len(listed) == 0 {
		return nil, err
	}
	described, describeErr := describer.DescribeTransactions(ctx, listed.TransactionalIDs()...)
	if err == nil {
		err = describeErr
	}
	var list []diagnose.Transaction
	for _, d := range described.Sorted() {
		if d.Err != nil {
			expiredMeanwhile := errors.Is(d.Err, kerr.TransactionalIDNotFound)
			if !expiredMeanwhile && err == nil {
				err = fmt.Errorf("transactional id %s: %w", d.TxnID, d.Err)
			}
			continue
		}
		t := diagnose.Transaction{
			ID:          d.TxnID,
			ProducerID:  d.ProducerID,
			Epoch:       d.ProducerEpoch,
			State:       d.State,
			Coordinator: d.Coordinator,
			Timeout:     time.Duration(d.TimeoutMillis) * time.Millisecond,
		}
		if t.Open() {
			t.Since = time.UnixMilli(d.StartTimestamp)
			d.Topics.Each(func(topic string, partition int32) {
				t.Partitions = append(t.Partitions, diagnose.TransactionPartition{
					Topic:       topic,
					Partition:   partition,
					FirstOffset: diagnose.Unknown,
				})
			})
			slices.SortFunc(t.Partitions, comparePartitions)
		}
		list = append(list, t)
	}
	return list, err
}

func comparePartitions(a, b diagnose.TransactionPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// addOffsets copies the leaders' offsets into the partitions of the transactions. It returns the "orphans": the open
// partitions that no coordinator's transaction has.
func addOffsets(list []diagnose.Transaction, open []openPartition) (orphans []openPartition) {
	byProducer := map[int64][]diagnose.TransactionPartition{}
	for _, t := range list {
		byProducer[t.ProducerID] = t.Partitions
	}
	for _, o := range open {
		partitions := byProducer[o.producerID]
		if i, found := slices.BinarySearchFunc(partitions, o.TransactionPartition, comparePartitions); found {
			partitions[i] = o.TransactionPartition // this changes list, which shares the slice
		} else {
			orphans = append(orphans, o)
		}
	}
	return orphans
}

// hangingTransactions returns one transaction in the state Hanging for each producer in orphans. orphans is sorted by producer.
//
// listed has the coordinators' transactions. It can be incomplete: if listing them has failed with listErr, or if the brokers have
// silently left some out. A producer that is not listed could then be healthy, and gets the state UnknownOwner.
func hangingTransactions(
	ctx context.Context, client *kgo.Client, orphans []openPartition, listed []diagnose.Transaction, listErr error,
) (list []diagnose.Transaction) {
	owners := map[int64]string{} // the transactional id of each producer id
	for _, t := range listed {
		owners[t.ProducerID] = t.ID
	}
	doubt := "" // the explanation for UnknownOwner; empty if listed is complete
	hasNoOwner := func(o openPartition) bool { return owners[o.producerID] == "" }
	if slices.ContainsFunc(orphans, hasNoOwner) {
		doubt = doubtAboutListing(ctx, client, listErr)
	}
	for _, o := range orphans {
		if len(list) == 0 || list[len(list)-1].ProducerID != o.producerID {
			t := diagnose.Transaction{
				ID:          owners[o.producerID],
				ProducerID:  o.producerID,
				Epoch:       o.Epoch,
				State:       diagnose.Hanging,
				Coordinator: -1,
			}
			if t.ID == "" && doubt != "" {
				t.State = diagnose.UnknownOwner
				t.Doubt = doubt
			}
			list = append(list, t)
		}
		t := &list[len(list)-1]
		t.Partitions = append(t.Partitions, o.TransactionPartition)
		// No coordinator knows when the transaction began, so Since is the timestamp of its latest record.
		if last := time.UnixMilli(o.lastMS); o.lastMS >= 0 && last.After(t.Since) {
			t.Since = last
		}
	}
	return list
}

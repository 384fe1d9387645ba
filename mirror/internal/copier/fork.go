package copier

import (
	"context"
	"maps"
	"sync"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file finds the fork of a diverged log. It changes nothing. It only makes a report (mirrorstatus.Fork), with which an operator
// can have the local log truncated at the fork. A forkSearch finds the fork of one log. The code here sends the requests for many logs
// together.

// ReplicaFork returns the part of the report that every replica gives: up to which offset the log may have been compacted. After
// a crash the cleaner's checkpoint can be too low, so all sealed segments of a compacted topic count as compacted.
//
// The operator's command refuses a fork below that offset. Compaction may have removed an older record in favour of one that the
// truncation would remove too, so the key would be lost.
func ReplicaFork(log *commitlog.Log) mirrorstatus.Fork {
	f := mirrorstatus.Fork{Topic: log.Partition().Topic, Partition: log.Partition().Partition, Compacted: log.Compactor.CleanedOffset()}
	if log.Config().Compact {
		f.Compacted = max(f.Compacted, sealedEnd(log))
	}
	return f
}

// sealedEnd returns the end offset of the sealed segments, which are all but the active one.
func sealedEnd(log *commitlog.Log) int64 {
	if sealed := log.Sealed(); len(sealed) > 0 {
		return sealed[len(sealed)-1].NextOffset
	}
	return log.LocalStartOffset()
}

// forkSearches are searches whose partitions have the same leader in the source. They share their requests.
type forkSearches map[protocol.TopicPartition]*forkSearch

// FindForks searches the forks of partitions that this broker leads. The caller passes only partitions that are marked as
// diverged.
func FindForks(ctx context.Context, from source.Config, led []replica.Leadership) (forks []mirrorstatus.Fork) {
	if len(led) == 0 {
		return nil
	}
	client := &source.Client{Config: from}
	defer client.Close()
	metadata, metadataErr := client.Metadata(ctx, nil) // of all topics
	var all []*forkSearch
	byLeader := map[string]forkSearches{} // by the address of the leader in the source
	for _, l := range led {
		_, epoch := l.Partition().Leader()
		log, err := l.Log()
		if err != nil { // this broker no longer leads the partition
			continue
		}
		s := &forkSearch{Fork: ReplicaFork(log), log: log}
		s.Leader = true // this is the leader's report, and not just a replica's
		s.LeaderEpoch = epoch
		s.End = log.EndOffset()
		all = append(all, s)
		if metadataErr != nil {
			s.fail(metadataErr)
			continue
		}
		leader, err := metadata.Leader(log.Partition(), log.Metadata.TopicID())
		if err != nil {
			s.fail(err)
			continue
		}
		if byLeader[leader.Address] == nil {
			byLeader[leader.Address] = forkSearches{}
		}
		byLeader[leader.Address][log.Partition()] = s
		s.begin(leader.Epoch)
	}
	var brokers sync.WaitGroup
	for address, searches := range byLeader {
		brokers.Go(func() {
			err := searches.run(ctx, from, address)
			if err == nil {
				return
			}
			for _, s := range searches {
				s.fail(err)
			}
		})
	}
	brokers.Wait()
	for _, s := range all {
		if gaps, err := s.log.Gaps(s.Offset); err == nil { // otherwise all offsets count as records
			s.InGaps = gaps.Count(s.Offset, s.End)
		}
		forks = append(forks, s.Fork)
	}
	return forks
}

// run carries out both phases of the searches with the source's broker at this address.
func (searches forkSearches) run(ctx context.Context, from source.Config, address string) error {
	noRateLimit := func(int) {}
	conn, err := from.Connect(ctx, address, noRateLimit)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SwitchToTopicNames() // the fetches of phase two have no topic ids
	noTopics := []string{}
	_, err = conn.Metadata(ctx, noTopics) // fails if the address now belongs to a broker of another cluster
	if err != nil {
		return err
	}
	// Phase one: go back by leader epochs, until they agree with the source's.
	unfinished := maps.Clone(searches)
	for len(unfinished) > 0 {
		if err := unfinished.compareEpochs(ctx, conn); err != nil {
			return err
		}
	}
	// Phase two: fetch the source's batch before each fork, and pass it to compareBatch.
	queries := batchQueries{}
	for tp, s := range searches {
		if s.toCompare != nil {
			queries[tp] = batchQuery{offset: s.Offset - 1, leaderEpoch: s.sourceEpoch, onResult: s.compareBatch}
		}
	}
	return queries.run(ctx, conn)
}

// compareEpochs takes one step back in each log. It asks the source where the epoch of the last record before the fork so far
// (s.Offset) ends. It removes the searches that need no further step.
func (searches forkSearches) compareEpochs(ctx context.Context, conn *source.Conn) error {
	queries := map[protocol.TopicPartition]source.LogQuery{}
	for tp, s := range searches {
		queries[tp] = source.LogQuery{CurrentLeaderEpoch: s.sourceEpoch, EndOfEpoch: s.log.Metadata.EpochAt(s.Offset - 1)}
	}
	logs, err := conn.Logs(ctx, queries) // even with an error, logs has an entry for each query
	for tp, s := range searches {
		if finished := s.stepBack(logs[tp]); finished {
			delete(searches, tp)
		}
	}
	return err
}

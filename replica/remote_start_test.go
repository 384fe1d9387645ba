package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// tieredLeader responds for a log from offset 5 to 100. Epoch 0 has the offsets below 50, and epoch 3 the others.
type tieredLeader struct {
	Peers
	local, uploaded int64
}

func (l tieredLeader) Send(_ context.Context, _ peer.Target, req kmsg.Request) (kmsg.Response, error) {
	if req, ok := req.(*kmsg.ListOffsetsRequest); ok {
		offset := map[int64]int64{Earliest: 5, EarliestLocal: l.local, LatestTiered: l.uploaded}[req.Topics[0].Partitions[0].Timestamp]
		p := kmsg.ListOffsetsResponseTopicPartition{Offset: offset, LeaderEpoch: int32(offset / 50 * 3)}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}, nil
	}
	p := kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: 0, EndOffset: 50}
	if req.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions[0].LeaderEpoch >= 3 {
		p.LeaderEpoch, p.EndOffset = 3, 100
	}
	return &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{p}}}}, nil
}

// twoSegments has a segment of epoch 0 that ends before firstEnd, and one of epoch 3 that ends before 80.
func twoSegments(firstEnd int64) RemoteStart {
	return func(_ context.Context, p remote.Partition, epoch int32, offset int64) (int64, []byte, []byte, error) {
		switch snapshot := producerstate.New(0).Encode(); {
		case p.TopicID != tID:
		case epoch == 0 && offset < firstEnd:
			return firstEnd, []byte("0\n1\n0 0\n"), snapshot, nil
		case epoch == 3 && offset >= 50 && offset < 80:
			return 80, []byte("0\n2\n0 0\n3 50\n"), snapshot, nil
		}
		return 0, nil, nil, fmt.Errorf("no segment has offset %d", offset)
	}
}

func starterFor(leader tieredLeader, read RemoteStart) *remoteStarter {
	return newRemoteStarter(Config{Peers: leader, RemoteStart: read, Logger: slog.New(slog.DiscardHandler)})
}

// The follower has not seen remote.storage.enable in any of these cases.
func TestRemoteStart(t *testing.T) {
	for name, c := range map[string]struct {
		local, uploaded int64
		read            RemoteStart
		end             int64
		err             string
	}{
		"inside a segment":         {40, 79, twoSegments(50), 50, ""},
		"at the start of an epoch": {50, 79, twoSegments(50), 50, ""},
		"inside a later epoch":     {51, 79, twoSegments(50), 80, ""},
		"a foreign end":            {40, 79, twoSegments(60), 80, ""},
		"only a foreign end":       {40, 49, twoSegments(60), 0, errForeignEnd.Error()},
		"no segment":               {90, 89, twoSegments(50), 0, "no segment has offset 89"},
		"tiered storage is off":    {40, 79, nil, 0, "tiered storage off"},
	} {
		t.Run(name, func(t *testing.T) {
			p, r := newWorld(t).follows(3)
			err := starterFor(tieredLeader{local: c.local, uploaded: c.uploaded}, c.read).run(t.Context(), p, r)
			if r.log.EndOffset() != c.end || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Fatalf("the log ends at %d, error %v; want %d and %q", r.log.EndOffset(), err, c.end, c.err)
			}
			if err == nil && (r.log.StartOffset() != 5 || r.log.Tier.LacksEpochs() || !r.log.Tier.Enabled()) {
				t.Errorf("the log starts at %d with %+v, want 5", r.log.StartOffset(), r.log.Tier.Lineage())
			}
		})
	}
}

func TestLateRemoteStartChangesNothing(t *testing.T) {
	w := newWorld(t)
	p, r := w.follows(3)
	err := starterFor(tieredLeader{local: 40}, func(ctx context.Context, p remote.Partition, epoch int32, offset int64) (int64, []byte, []byte, error) {
		w.leads(t0, 4, self, 2)
		return twoSegments(50)(ctx, p, epoch, offset)
	}).run(t.Context(), p, r)
	if !errors.Is(err, errNotFollowing) || r.log.EndOffset() != 0 {
		t.Errorf("the leader's log ends at %d, error %v; want 0 and errNotFollowing", r.log.EndOffset(), err)
	}
}

// The store hangs, then fails, and then works.
func TestFetcherRetriesRemoteStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, all := reassignedFetcher(newWorld(t), 0)
		defer f.pool.tasks.Stop()
		var lines bytes.Buffer
		var calls []time.Time
		f.logger = slog.New(slog.NewTextHandler(&lines, nil))
		f.pool.remoteStarter = starterFor(tieredLeader{local: 40}, func(ctx context.Context, p remote.Partition, epoch int32, offset int64) (int64, []byte, []byte, error) {
			if calls = append(calls, time.Now()); len(calls) == 1 {
				<-ctx.Done()
			}
			if len(calls) < 6 {
				return 0, nil, nil, errors.New("the store is away")
			}
			return twoSegments(50)(ctx, p, epoch, offset)
		})
		c := all[0]
		for end := time.Now().Add(2 * remoteStartTimeout); time.Now().Before(end); time.Sleep(remoteStartPoll) {
			synctest.Wait()
			now := time.Now()
			f.retryDelayed(now)
			if f.ask(now); c.inSession && c.sentPosition.offset == 0 {
				f.applyOne(t.Context(), c, &kmsg.FetchResponseTopicPartition{ErrorCode: kerr.OffsetMovedToTieredStorage.Code})
			}
			if time.Since(now) > 0 {
				t.Fatal("the fetcher has waited for the store")
			}
		}
		if !c.inSession || c.sentPosition.offset != 50 || len(calls) != 6 || calls[5].Sub(calls[4]) <= 2*calls[2].Sub(calls[1]) {
			t.Errorf("the fetch is at %+v after attempts at %v; want offset 50, and six attempts with growing pauses", c.sentPosition, calls)
		}
		if strings.Count(lines.String(), "the store is away") != 1 {
			t.Errorf("want one warning with the cause, got:\n%s", &lines)
		}
	})
}

// A divergence among the remote records empties the log. Until it has them again, an election must prefer others.
func TestDivergenceBelowTheLocalStart(t *testing.T) {
	f, all := reassignedFetcher(newWorld(t), 0)
	c, log := all[0], all[0].role.log
	if err := log.StartAt(60, 5, []byte("0\n1\n0 0\n"), producerstate.New(0).Encode()); err != nil {
		t.Fatal(err)
	}
	f.ask(time.Now())
	c.isOverruled = true // the records are committed, so the follower has objected
	f.applyData(c, &kmsg.FetchResponseTopicPartition{DivergingEpoch: kmsg.FetchResponseTopicPartitionDivergingEpoch{EndOffset: 50}})
	if log.StartOffset() != 5 || log.EndOffset() != 5 || log.LostBelow() != 50 {
		t.Fatalf("offsets %d to %d, lost below %d; want 5, 5 and 50", log.StartOffset(), log.EndOffset(), log.LostBelow())
	}
	err := starterFor(tieredLeader{local: 51}, twoSegments(60)).run(t.Context(), c.partition, c.role)
	check := f.inDoubt[c]
	check.logsMatch, check.leaderEnd = true, 60 // as the leader has responded
	if err := errors.Join(err, f.checkDoubts(t.Context())); err != nil || log.LostBelow() != 0 {
		t.Errorf("lost below %d, error %v; want 0", log.LostBelow(), err)
	}
}

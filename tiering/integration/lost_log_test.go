package integration

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const (
	logFolder      = "/a/t-0"
	unknownEndFile = logFolder + "/gracchus-end-unknown"
)

// loseWhileDenied restarts the leader without some folders and without its store, and checks that it serves nobody.
func (c *tieredCase) loseWhileDenied(lost ...string) {
	c.store.SetFault(buckettest.Denied)
	c.restart(lost...)
	c.reports(tierstatus.Continue, tierstatus.Denied, "")
	p, err := c.parts().Replicas.Partition(simulator.MainPartition(0))
	c.check(err)
	_, appendErr := p.Append(nil, replica.AppendRequest{})
	_, readErr := p.Read(replica.ReadRequest{Offset: 20, ReplicaID: replica.Consumer, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, FollowerAllowed: true})
	_, _, epochErr := p.EndOffsetForEpoch(-1, 0, false)
	_, listErr := c.lastTiered()
	for i, err := range []error{appendErr, readErr, epochErr, listErr} {
		if !errors.Is(err, kerr.NotLeaderForPartition) {
			c.T.Errorf("request %d: %v", i, err)
		}
	}
	if jobs := c.parts().Shares.Peek(c.T.Context(), "workers", &sharestatus.JobsQuery{Topic: simulator.MainTopic}); !strings.Contains(jobs.Unavailable, "not led by this broker") {
		c.T.Errorf("a queue got %+v", jobs)
	}
}

// skips waits for the only report about lost records, and checks that the log's gap matches it. It returns the next offset.
func (c *tieredCase) skips(from int64, cause replicastatus.Cause) (next int64) {
	c.T.Helper()
	var losses []replicastatus.Loss
	c.await("a loss is reported, and the log continues", func() bool {
		all, _ := c.parts().Losses.List(c.T.Context())
		losses = slices.DeleteFunc(all, func(l replicastatus.Loss) bool {
			return l.Topic != simulator.MainTopic || l.Partition != 0 || l.Kind != replicastatus.LostRecords
		})
		log := c.leader.MainLog(0)
		return len(losses) > 0 && log != nil && !log.Tier.EndUnknown()
	})
	next = c.leader.MainLog(0).EndOffset()
	if len(losses) != 1 || losses[0].From != from || losses[0].To != next || losses[0].Cause != cause {
		c.T.Fatalf("the losses are %+v, want a %s from %d to %d", losses, cause, from, next)
	}
	return next
}

// hasUploadedPast waits until an offset is only remote, and checks that the store has each segment from start on once.
func (c *tieredCase) hasUploadedPast(start, offset int64) {
	c.T.Helper()
	c.await(fmt.Sprint("offset ", offset, " is only remote"), func() bool { return c.status().LocalStart > offset })
	time.Sleep(someRounds)
	var bases []int64
	for _, key := range c.objects() {
		if name := filepath.Base(key); strings.HasSuffix(name, ".log") {
			base, err := strconv.ParseInt(name[:20], 10, 64)
			c.check(err)
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	if len(bases) == 0 || bases[0] != start || len(slices.Compact(slices.Clone(bases))) != len(bases) {
		c.T.Fatalf("the remote segments begin at %v, want each once from %d on", bases, start)
	}
	c.has(start, c.status().Uploaded+1, len(bases))
}

// continues checks that new records follow the 30 uploaded ones of fill, and do not get the offsets of the 5 others.
func (c *tieredCase) continues(start int, values []string, cause replicastatus.Cause) []string {
	c.T.Helper()
	c.await("the warning", func() bool { return c.logged.Contains(fmt.Sprintf("start=%d lostFrom=30", start)) })
	next := c.skips(30, cause)
	if next < 35 {
		c.T.Fatalf("the log continues at %d", next)
	}
	values = slices.Concat(values[:30], c.write("more", 15))
	c.hasUploadedPast(int64(start), next)
	c.readsFrom(start, values)
	c.recovers()
	return values
}

func TestTieredLostLogContinues(t *testing.T) {
	simulator.SkipLong(t)
	for _, lost := range [][]string{{logFolder}, {logFolder, metadataFolder}, {"/a"}} {
		runTiered(t, 1, func(c *tieredCase) {
			values := c.fill()
			c.loseWhileDenied(lost...)
			c.loseWhileDenied()
			c.store.Inject(nil)
			c.continues(0, values, replicastatus.MissingLog)
		})
	}
}

func TestTieredLostLogMovesToAnotherDirectory(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		values := c.fill()
		c.loseWhileDenied(c.leader.DirOf(simulator.MainPartition(0)) + "/t-0")
		to := c.leader.Move(simulator.MainPartition(0))
		time.Sleep(someRounds)
		c.loseWhileDenied()
		c.store.Inject(nil)
		c.await("the move ends", func() bool { return c.leader.DirOf(simulator.MainPartition(0)) == to })
		c.continues(0, values, replicastatus.MissingLog)
	}, "log.dirs=/a,/b")
}

func TestTieredLostLogOnAllBrokers(t *testing.T) {
	runTiered(t, 2, func(c *tieredCase) {
		values := c.fill()
		for _, b := range c.Nodes {
			b.Kill()
			b.Disk = vfstest.NewMem()
		}
		for _, b := range c.Nodes {
			b.Start()
		}
		time.Sleep(time.Minute)
		if c.AwaitSettled(); !c.leader.Broker().Leads(simulator.MainPartition(0)) {
			c.awaitLeader(2)
		}
		values = c.continues(0, values, replicastatus.MissingLog)
		c.leader.Terminate()
		<-c.leader.Ended()
		c.leader.Restart()
		c.awaitLeader(3 - c.leader.ID)
		c.readsFrom(0, values)
	})
}

func TestTieredLostLogOnAnAddedReplica(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		c.reassign(simulator.MainTopic, 1)
		c.alter(simulator.MainTopic, "unclean.leader.election.enable=true")
		values := c.fill()
		c.store.SetFault(buckettest.Denied)
		results, err := c.admin.AlterPartitionAssignments(c.T.Context(), kadm.AlterPartitionAssignmentsReq{simulator.MainTopic: {0: {2}}})
		c.check(err, results.Error())
		time.Sleep(someRounds)
		c.leader.Kill()
		c.awaitLeader(2)
		c.store.Inject(nil)
		c.continues(0, values, replicastatus.UncleanElection)
	})
}

func TestTieredLostLogKeepsDeletions(t *testing.T) {
	simulator.SkipLong(t)
	for _, start := range []int{20, 30} {
		runTiered(t, 1, func(c *tieredCase) {
			values := c.fill()
			c.fail(http.MethodDelete, "", buckettest.Denied)
			c.deleteRecords(simulator.MainTopic, int64(start))
			c.reports(tierstatus.Delete, tierstatus.Denied, "")
			c.loseWhileDenied(logFolder, "/a/log-start-offset-checkpoint")
			c.store.Inject(nil)
			c.continues(start, values, replicastatus.MissingLog)
		})
	}
}

func TestTieredLostLogWithMissingObjects(t *testing.T) {
	simulator.SkipLong(t)
	for _, offset := range []int{10, 20} { // a missing range, and the end
		runTiered(t, 1, func(c *tieredCase) {
			values, keys := c.fill(), c.objects()
			key := keys[slices.IndexFunc(keys, func(key string) bool {
				return strings.Contains(key, fmt.Sprintf("%020d", offset)) && strings.HasSuffix(key, "manifest")
			})]
			data := c.store.Object(key)
			c.store.DeleteObject(key)
			if c.restart(logFolder); offset == 20 {
				c.reports(tierstatus.Continue, tierstatus.Missing, "")
			}
			time.Sleep(time.Minute)
			c.store.SetObject(key, data)
			c.continues(0, values, replicastatus.MissingLog)
		})
	}
}

// Kafka ignores the file, and may have appended records.
func TestTieredLostLogFileSparesRecords(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		values := c.fill()
		c.check(vfs.ReplaceFile(c.leader.Disk, unknownEndFile, nil))
		c.restart()
		c.readsFrom(0, values)
	})
}

func TestTieredEmptyLogNeedsNoStore(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		c.store.SetFault(buckettest.Denied)
		_, err := c.admin.CreateTopic(c.T.Context(), 1, 1, map[string]*string{"remote.storage.enable": kadm.StringPtr("true")}, "new")
		c.check(err)
		simulator.Produce(c.T, c.kafka, "new", 1, "first")
		c.reassign(simulator.MainTopic, 1, 3)
		time.Sleep(someRounds)
		c.reassign(simulator.MainTopic, 3)
		c.awaitLeader(3)
		c.restart()
		c.readsFrom(0, c.write("first", 1))
	})
}

// The last uploaded segment has an open transaction. The broker crashes between the changes of the new log's files.
func TestTieredLostLogSurvivesCrashes(t *testing.T) {
	simulator.SkipLong(t)
	runTiered(t, 1, func(c *tieredCase) {
		_, err := c.admin.CreatePartitions(c.T.Context(), simulator.MainPartitionCount-1, simulator.MainTopic)
		c.check(err)
		_, err = c.admin.CreateTopic(c.T.Context(), simulator.MainPartitionCount, 1, nil, "u")
		c.check(err)
		txn := simulator.NewTxnClient(c.Cluster, "lost", "")
		defer txn.Wire.Close()
		c.check(txn.Init(), txn.AddPartitions(), txn.Produce(simulator.MainPartition(0), "open 00"))
		c.write("fill", 12)
		c.check(txn.End(true))
		c.has(0, 10, 1)
		c.fail(http.MethodPut, "", buckettest.Denied) // each crashed disk must find the store as it is now
		continued := func() bool {
			log := c.leader.MainLog(0)
			if log == nil || log.Tier.EndUnknown() {
				return false
			}
			skipsLostOffsets := log.EndOffset() >= 14
			return c.status().Uploaded == 9 && log.StartOffset() == 0 && skipsLostOffsets && log.LastStableOffset() == log.EndOffset()
		}

		var mu sync.Mutex
		var disks []*vfstest.Mem
		rnd := c.Random(1)
		c.leader.BeforeCall = func(disk *vfstest.Mem, call vfstest.Call) {
			if strings.HasPrefix(call.Name, logFolder) && (call.Op.Changes() || call.Creates) {
				mu.Lock()
				defer mu.Unlock()
				disks = append(disks, disk.Kill(), disk.Crash(rnd))
			}
		}
		c.restart(logFolder)
		c.await("the log continues", continued)
		mu.Lock()
		crashed := append(slices.Clone(disks), c.leader.Disk.Crash(rnd))
		c.leader.BeforeCall = nil
		mu.Unlock()
		for i := 0; i < len(crashed); i += 3 { // all of them take too long
			c.leader.Kill()
			c.leader.Disk = crashed[i]
			simulator.ForgetGenerations(c.T, crashed[i])
			c.restart()
			c.await(fmt.Sprint("the log continues after crash ", i), continued)
			log := c.leader.MainLog(0)
			if aborted, err := log.Reader.AbortedTransactions(10, log.EndOffset()); err != nil || len(aborted) != 0 {
				c.T.Fatalf("crash %d: the committed transaction is aborted: %v, error %v", i, aborted, err)
			}
		}
		c.check(txn.AddPartitions(), txn.Produce(simulator.MainPartition(0), "next 00"), txn.End(true))
	}, "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "log.flush.interval.messages=1")
}

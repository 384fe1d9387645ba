package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// NoEpoch means that a request carries no leader epoch. The epochs are not compared then.
const NoEpoch int32 = -1

// Partition is one partition that this broker has a replica of. After its deletion, all methods
// of a Partition that was looked up earlier return errors.
//
// Concurrency: all methods may be called by any goroutine. The role is immutable and swapped
// under roleMu. Appends hold mu shared, and a role change takes mu, so no append is under way
// when this broker becomes leader or follower. Readers load the role without a lock: what they
// read during a change they could have read just before it.
//
// Appends wait for the disk while they hold mu. Work on several partitions together, such as
// followers' fetches and ISR changes, must not wait for mu.
type Partition struct {
	tp       protocol.TopicPartition
	shared   *shared
	traffic  *traffic // of the topic
	internal bool     // the topic belongs to a coordinator

	changeMu sync.Mutex   // held for a whole role change and its consequences; taken before mu
	mu       sync.RWMutex // see above; taken before roleMu
	roleMu   sync.Mutex   // held while the role is swapped or the high watermark moves, never while waiting for a disk
	role     atomic.Pointer[role]
	// resignedEpoch is the newest leader epoch that this broker has given up because its disk
	// hangs. It does not lead in this epoch or an earlier one, whatever the controller said.
	// −1: none.
	resignedEpoch atomic.Int32
	// reportedOffline: this broker told the controller that the replica is offline because its
	// disk hangs.
	reportedOffline atomic.Bool
	// awaitingStableOffset: a goroutine waits for the last stable offset, see
	// awaitStableOffset.
	awaitingStableOffset atomic.Bool

	waiters      waiters
	watchers     watchers
	syncRequests atomic.Int32 // requests that no finished sync covers; used by syncer

	behind      atomic.Int64 // follower only: how many committed records the leader had more, in its last response
	copyFailing atomic.Bool  // follower only: the last response could not be written to the log
}

// shared is what all partitions of a broker have in common.
type shared struct {
	broker           int32
	lagMax           time.Duration // replica.lag.time.max.ms
	internalTopics   []string
	view             *cluster.View
	syncer           *syncer
	isrProposals     *isrProposals
	throttles        Throttles
	guards           guards
	leadershipChecks *leadershipChecks // nil without peers
	relayCheck       RelayCheck        // nil without a relay

	// What has happened since the start.
	topics                      topics
	refusals                    refusals
	replicatedIn, replicatedOut metrics.Counter // bytes
	isrs                        isrCounters
	isrLog                      isrLog
}

// alive reports whether a broker is registered, as far as this one knows.
func (s *shared) alive(id int32) bool {
	_, ok := s.view.Snapshot().Broker(id)
	return ok
}

func newPartition(tp protocol.TopicPartition, s *shared) *Partition {
	p := &Partition{tp: tp, shared: s, internal: slices.Contains(s.internalTopics, tp.Topic), traffic: s.topics.join(tp.Topic)}
	p.role.Store(&role{leader: -1, leaderEpoch: -1, partitionEpoch: -1})
	p.resignedEpoch.Store(-1)
	return p
}

// TopicPartition returns the partition's name.
func (p *Partition) TopicPartition() protocol.TopicPartition { return p.tp }

// TopicID returns the topic's id, or zero if it is not known.
func (p *Partition) TopicID() protocol.TopicID {
	if log := p.role.Load().log; log != nil {
		return log.Metadata.TopicID()
	}
	return protocol.TopicID{}
}

// Leader returns the leader, −1 if it is unknown, and the leader epoch.
func (p *Partition) Leader() (broker, epoch int32) {
	r := p.role.Load()
	return r.leader, r.leaderEpoch
}

// Leads reports whether this broker leads the partition, and in which epoch.
func (p *Partition) Leads() (epoch int32, leads bool) {
	r := p.role.Load()
	return r.leaderEpoch, r.leads()
}

// Log returns the partition's log, whatever the role is. DescribeProducers and the loading of
// coordinators use it. It returns an error if the partition is gone or has no role yet.
func (p *Partition) Log() (*commitlog.Log, error) {
	r := p.role.Load()
	if err := r.checkRequest(p.tp, false, NoEpoch); err != nil {
		return nil, err
	}
	return r.log, nil
}

// partitionError turns the error of a log that was closed during a request into an error about
// the partition. Readers notice a closed log by its closed files.
func (p *Partition) partitionError(err error) error {
	if !errors.Is(err, commitlog.ErrClosed) && !errors.Is(err, fs.ErrClosed) {
		return err
	}
	if gone := p.role.Load().gone; gone != nil {
		return fmt.Errorf("%v: %w", p.tp, gone)
	}
	return fmt.Errorf("%v: %w: %w", p.tp, err, kerr.KafkaStorageError)
}

// setRole swaps the role and notifies everything that waits for the partition. change gets the
// current role and returns the next one, or nil to keep the current one.
func (p *Partition) setRole(change func(current *role) (*role, error)) (next *role, err error) {
	p.mu.Lock()
	next, err = change(p.role.Load())
	if next != nil {
		if next.leading {
			next.resignedEpoch = &p.resignedEpoch
		}
		p.roleMu.Lock()
		p.role.Store(next)
		p.advanceHighWatermarkLocked(next) // the ISR may have shrunk to this broker
		p.roleMu.Unlock()
	}
	p.mu.Unlock()
	if next == nil {
		return nil, err
	}
	if lost := next.checkRequest(p.tp, true, NoEpoch); lost != nil {
		p.waiters.failAll(lost)
	} else {
		p.completeWaiters(next)
		if next.localEnd() < next.log.EndOffset() {
			p.shared.syncer.request(p) // otherwise the high watermark would wait for the next append
		}
	}
	p.watchers.notify(allChanges, nil)
	return next, err
}

// MinInSync returns how many replicas of the partition must be in sync, so that producers with acks=all
// can write: min.insync.replicas, or all replicas if there are fewer. It is 0 if the partition has no
// role here.
func (p *Partition) MinInSync() int {
	r := p.role.Load()
	if r.gone != nil || r.log == nil {
		return 0
	}
	return min(int(r.log.Config().MinInsyncReplicas), len(r.replicas))
}

// resign gives up the leadership in all epochs up to epoch and fails everything that waits for
// this leader. It does not wait for a disk.
func (p *Partition) resign(epoch int32) {
	p.roleMu.Lock()
	if epoch <= p.resignedEpoch.Load() {
		p.roleMu.Unlock()
		return
	}
	p.resignedEpoch.Store(epoch)
	p.roleMu.Unlock()
	p.waiters.failAll(fmt.Errorf("%v: its disk hangs, and other replicas lead: %w", p.tp, kerr.NotLeaderForPartition))
	p.watchers.notify(allChanges, nil)
}

// checkDisk returns an error if the disk hangs. Requests that need the disk and of which only a
// few are processed at a time use it, because they would block requests for other partitions.
func (p *Partition) checkDisk(log *commitlog.Log) error {
	if log.Disk().Hangs() {
		return fmt.Errorf("%v: log directory %s hangs: %w", p.tp, log.Disk().Path(), kerr.KafkaStorageError)
	}
	return nil
}

package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// roleState holds a partition's current role.
//
// A role is immutable: a change stores a new one. Readers load it without a lock. A reader that gets the old role during a
// change could just as well have run before the change.
type roleState struct {
	atomic.Pointer[role]
	tp protocol.TopicPartition

	// The locks are taken in this order.

	changeMu sync.Mutex // held for a whole role change and its consequences
	// logMu is held shared by appends, and exclusively by a role change, so no append is under way when this broker becomes leader
	// or follower. An append holds logMu while it waits for the disk. Work that covers several partitions, such as serving a follower's
	// fetch or changing ISRs, must therefore not take logMu: one slow disk would delay all those partitions.
	logMu  sync.RWMutex
	swapMu sync.Mutex // held while the role is swapped or a leader's high watermark moves, never while waiting for a disk

	// The remaining fields outlast a role, and can change at any time.

	// resignedEpoch is the newest leader epoch that this broker has given up, for example because its disk
	// hangs. It does not lead in this epoch or an earlier one, whatever the controller said.
	// −1: none.
	resignedEpoch atomic.Int32
	// reportedOffline is true if this broker has told the controller that the replica is offline, because its
	// disk hangs.
	reportedOffline atomic.Bool
	// mirroring is true while a mirror copies the partition, from BeginMirror to EndMirror. It is also reset whenever this broker
	// begins a new leadership.
	mirroring atomic.Bool
	// truncation is nil, unless a mirror has asked that the leader truncates its log when its next epoch begins (mirror_truncate.go).
	truncation atomic.Pointer[preparedTruncation]
	// laterGapCause is the cause of the last gap that an election has left to Leadership.ContinueLog. logMu guards it.
	laterGapCause replicastatus.Cause
	// electionStopwatch measures how long an election has waited for absent replicas; see elections.trackWait.
	electionStopwatch stopwatch
}

// translateLogError turns the error of a log that was closed during a request into an error about
// the partition. Readers notice a closed log by its closed files.
func (s *roleState) translateLogError(err error) error {
	if !errors.Is(err, commitlog.ErrClosed) && !errors.Is(err, fs.ErrClosed) {
		return err
	}
	if r := s.Load(); r.goneErr != nil {
		return r.goneError(s.tp)
	}
	return fmt.Errorf("%v: %w: %w", s.tp, err, kerr.KafkaStorageError)
}

// checkDisk returns an error if the disk hangs. The broker processes some kinds of requests only a few at a time. If such a
// request needs the disk, it calls checkDisk first. Otherwise it could hang, and block the requests for partitions on other disks.
func (s *roleState) checkDisk(log *commitlog.Log) error {
	if log.Disk().Hangs() {
		return fmt.Errorf("%v: log directory %s hangs: %w", s.tp, log.Disk().Path(), kerr.KafkaStorageError)
	}
	return nil
}

package commitlog

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// ErrClosed is returned by all methods after Close or Abandon. For clients it is a storage
// error, as in Kafka.
var ErrClosed = fmt.Errorf("log is closed: %w", kerr.KafkaStorageError)

// status records whether a log is open, closed or has failed. It also has the partition's name, for errors and log lines.
type status struct {
	partition  protocol.TopicPartition
	baseLogger *slog.Logger // see logger
	failure    atomic.Pointer[error]
	observer   Observer
	onDamage   func(replicastatus.Damage)
	observed   atomic.Bool // the observer has asked to be told about the next change; see ObserveNextChange

	// Guarded by the log's mu.
	closed    bool // by Finish, Close or Abandon
	abandoned bool // closed without making everything durable

	closedCleanly bool // Close has succeeded; guarded by the log's syncMu
}

// logger returns a logger that adds the partition's name. It is created for each message,
// because most logs never log one.
func (st *status) logger() *slog.Logger {
	return st.baseLogger.With("partition", st.partition.String())
}

// err returns the failure that has stopped the log, or nil. It wraps kerr.KafkaStorageError.
func (st *status) err() error {
	if err := st.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// fail stops the log for good, because the state of its files is unknown. doing names the failed operation in the error.
func (st *status) fail(doing string, err error) error {
	if vfs.IsNoSpace(err) {
		// Keep only the text, so that callers do not recognize a full disk. They would treat that as temporary, but the log
		// stays stopped even when there is space again.
		err = errors.New(err.Error())
	}
	err = st.storageError(doing, err)
	st.failure.CompareAndSwap(nil, &err)
	return err
}

// failUnlessFull is fail for an operation that has changed nothing. If the disk is merely full, it
// returns a storage error and leaves the log running.
func (st *status) failUnlessFull(doing string, err error) error {
	if vfs.IsNoSpace(err) {
		return st.storageError(doing, err)
	}
	return st.fail(doing, err)
}

// checkOpen returns an error if the log is closed or has failed. The caller holds mu.
func (st *status) checkOpen() error {
	if err := st.err(); err != nil {
		return err
	}
	if st.closed {
		return ErrClosed
	}
	return nil
}

// storageError returns err as an error that wraps kerr.KafkaStorageError. An error about damage keeps its own code; see ErrDamaged.
func (st *status) storageError(doing string, err error) error {
	if errors.Is(err, ErrDamaged) {
		return err
	}
	return fmt.Errorf("%s of %s: %w: %w", doing, st.partition, err, kerr.KafkaStorageError)
}

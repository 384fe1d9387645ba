package storage

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// options adds the options that are the same for every log.
func (s *Store) options(d *directory, path string, tp protocol.TopicPartition, cfg *config.Topic, o commitlog.Options) commitlog.Options {
	o.FS, o.Dir, o.Partition, o.Config = d.fs, path, tp, cfg
	o.Files, o.ProducerIDExpiration, o.VerifyTransactions = s.files, s.cfg.ProducerExpiration(), s.cfg.VerifyTransactions
	o.Logger = s.logger
	o.OnTruncate = d.lowerOffsets
	if o.CheckSpace = d.checkSpace; hasGroupState(tp.Topic) {
		o.CheckSpace = d.space.checkForGroups
	}
	o.Disk, o.Observer = d, &d.changes
	return o
}

// lowerOffsets writes the recovery points, log start offsets and cleaned offsets after one of
// them has decreased. During loading this can wait until all logs are loaded, because nothing
// is appended before.
func (d *directory) lowerOffsets() error {
	if !d.loaded.Load() {
		return nil
	}
	return d.checkpoints.update(recoveryPoints, logStarts, cleanerOffsets)
}

// createIn creates a log in a directory. committed is the high watermark of a log that was lost
// in a power failure, otherwise 0.
func (s *Store) createIn(d *directory, tp protocol.TopicPartition, cfg *config.Topic, committed int64) (_ *partitionLog, err error) {
	d.partitionCount.Add(1)
	defer func() {
		if err != nil {
			d.partitionCount.Add(-1)
		}
	}()
	// Remove entries of an earlier partition of this name. They must not be applied to the new
	// one.
	if err := d.checkpoints.removeStale(tp); err != nil {
		return nil, err
	}
	path := d.join(tp.String())
	log, err := commitlog.Open(s.options(d, path, tp, cfg, commitlog.Options{CleanedOffset: noEntry, HighWatermark: committed}))
	if vfs.IsNoSpace(err) {
		return nil, errors.Join(err, d.fs.RemoveAll(path))
	}
	if err != nil {
		if errors.Is(err, kerr.KafkaStorageError) {
			d.fail(err)
		}
		return nil, err
	}
	h := newPartitionLog(tp, d, log)
	d.checkpoints.add(h)
	s.mu.Lock()
	s.addLog(h)
	s.mu.Unlock()
	if needsFrequentFlush(h) {
		d.flushSoon()
	}
	return h, nil
}

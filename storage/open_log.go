package storage

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// logOpener opens every log of a Store, so it is the one place that connects a log to the rest of
// the broker. It is immutable.
type logOpener struct {
	cfg   *Config
	files *commitlog.FileCache
}

// open opens the log in a sub-directory of d. It adds the options that are the same for every log.
func (l logOpener) open(
	d *directory, name string, tp protocol.TopicPartition, cfg *config.Topic, o commitlog.Options,
) (*commitlog.Log, error) {
	o.FS = d.fs
	o.Dir = d.join(name)
	o.Partition = tp
	o.Config = cfg
	o.Files = l.files
	o.ProducerIDExpiration = l.cfg.ProducerExpiration()
	o.VerifyTransactions = l.cfg.VerifyTransactions
	o.OldProducerIDBound = l.cfg.OldProducerIDBound
	o.Logger = d.logger
	o.OnTruncate = d.checkpointAfterTruncation
	o.OnDamage = d.noteDamage
	o.Disk = d
	o.Observer = &d.changes
	o.Space = &d.space
	o.Journal = d.journal
	o.Aside = asideWriter{d}
	return commitlog.Open(o)
}

// create creates a log in a sub-directory of d. The topic id may be zero. If the log replaces one that was lost in a power
// failure, o has what is known of that one, such as its high watermark. The caller has claimed tp, and has added it to the
// number of partitions in d.
func (l logOpener) create(
	d *directory, name string, tp protocol.TopicPartition, id protocol.TopicID, cfg *config.Topic, o commitlog.Options,
) (*partitionLog, error) {
	// The checkpoint files may still have the offsets of an earlier partition of this name. They must not be applied to the new one.
	if err := d.checkpoints.removeStale(tp); err != nil {
		return nil, err
	}
	o.CleanedOffset = noEntry // the log was never compacted
	log, err := l.open(d, name, tp, cfg, o)
	if err == nil {
		err = log.Metadata.SetTopicID(id) // writes nothing, and fails only if the log already has another id
	}
	if vfs.IsNoSpace(err) { // unlike other disk errors, a full disk does not take the directory offline
		removeErr := d.fs.RemoveAll(d.join(name))
		return nil, errors.Join(err, removeErr)
	}
	if err != nil {
		if errors.Is(err, kerr.KafkaStorageError) {
			d.fail(err)
		}
		return nil, err
	}
	pl := newPartitionLog(tp, d, log)
	d.checkpoints.add(pl)
	return pl, nil
}

// checkpointAfterTruncation rewrites the checkpoint files of the recovery point, the start offset and the cleaned offset. A truncation
// may have decreased these offsets, and the files must show that before anything is appended. A tiered log also calls it to store
// its start offset; see commitlog.Options.OnTruncate.
//
// It does nothing if the log's entries in the files are still valid. That saves much work after a crash, when thousands of
// followers may truncate only records that are above their checkpointed offsets.
func (d *directory) checkpointAfterTruncation(tp protocol.TopicPartition) error {
	if !d.loaded.Load() { // nothing is appended until all logs are loaded, so the rewrite can wait until then
		return nil
	}
	pl := d.table.getInDir(d, tp) // nil if the log is still being moved here from another directory
	// An offline directory does not take this shortcut, because the caller must get the error of checkpoints.update.
	if pl != nil && d.online() && d.checkpoints.survivesTruncation(pl) {
		return nil
	}
	return d.checkpoints.updateAll()
}

package storage

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/journal"
)

// A start takes these steps with the journal of each log directory. A crash between them repeats the replay, which does no harm.
//
//  1. It reads the journal, and each log replays its entries.
//  2. It syncs these logs.
//  3. It saves the doubts, because a damaged journal is their only evidence.
//  4. It replaces the journal by an empty one.

func (s *Store) newJournal(d *directory) *journal.Journal {
	return journal.New(journal.Config{
		FS:       d.fs,
		Dir:      d.path,
		MaxBytes: s.cfg.JournalBytes,
		Announce: s.announceLogs,
		HasRoom:  func() bool { return !d.space.full.Load() },
		Fail:     d.fail,
	})
}

// readJournal is the beginning of step 1. A clean stop removes the journal. So one that is there after a clean stop is from before
// another broker has used the directory, and the logs have gone on without it.
func (d *directory) readJournal() *journal.Contents {
	if d.lastStopClean {
		return &journal.Contents{}
	}
	contents := journal.Read(d.space.fs, d.path) // not d.fs, where a bad sector would take the directory offline
	if contents.Damage != nil {
		d.noteRepairedFile(journal.FileName, contents.Damage,
			"The file is written anew. If the host has rebooted, the logs in its directory may have lost any number of records.")
	}
	return contents
}

// wasDurable reports whether the last process has acknowledged only durable records of a log, and the journal has kept them.
func (l *loader) wasDurable(d *directory, tp protocol.TopicPartition) bool {
	contents := l.journals[d]
	return contents.Exists && contents.Damage == nil && d.hasOwnFiles && !l.wasNotDurable(d, tp)
}

// syncReplayed is step 2.
func (l *loader) syncReplayed() {
	for d := range l.journals {
		var unsynced []journal.Log
		for _, pl := range l.table.logsIn(d) {
			if pl.log.Durability.NeedsSyncAtStart() {
				unsynced = append(unsynced, &pl.log.Durability)
			}
		}
		if len(unsynced) > manyLogs { // a trim does without this, because it would hold up the journal's syncs
			_ = d.fs.WriteBack(d.path) // it only saves time
		}
		_ = d.journal.SyncLogs(unsynced) // an error has taken the directory offline
	}
}

func (l *loader) closeJournals() {
	for _, contents := range l.journals {
		contents.Close()
	}
}

// beginJournal takes steps 3 and 4. If the disk is too full for them, it is called again when there is room.
func (d *directory) beginJournal(doubts *Doubts) error {
	if err := doubts.saveIfFileLacksDoubt(d); err != nil {
		return err
	}
	if err := d.removeLimitsFile(); err != nil {
		return err
	}
	if err := d.forgetFailedSync(); err != nil {
		return err
	}
	return d.journal.Begin()
}

func (d *directory) trimJournal(now time.Time) error {
	d.journal.TrimIfDue(now)
	return nil
}

// OnDurable calls f with the partitions of which more records have just become durable in the background. Call it before Start. f is
// called without locks, and must not wait for a disk.
func (s *Store) OnDurable(f func([]protocol.TopicPartition)) { s.onDurable.add(f) }

func (s *Store) announceLogs(logs []journal.Log) {
	partitions := make([]protocol.TopicPartition, 0, len(logs))
	for _, log := range logs {
		if tp, hasNews := log.(*commitlog.Durability).TakeNews(); hasNews {
			partitions = append(partitions, tp)
		}
	}
	s.announceDurable(partitions)
}

func (s *Store) announceDurable(partitions []protocol.TopicPartition) {
	for _, notify := range s.onDurable.all() {
		notify(partitions)
	}
}

package storage

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/journal"
)

// Load opens all logs. That is quick in a log directory that had a clean stop. Otherwise each log is recovered from its recovery
// point on. Several logs are recovered at a time, and those with the most data to read come first. The directories of deleted
// partitions are not opened, but scheduled for removal. Their delay before the removal starts anew.
//
// topicConfig is called once for each topic that has a log here, before anything is opened or
// written. If it returns nil, the configuration is unknown and Load fails, because another
// configuration could delete records.
//
// A directory with an I/O error goes offline, and the others are loaded. If Load returns an
// error, the broker must not start. [Store.Stop] must still be called. It does not touch logs
// that were not opened.
func (s *Store) Load(ctx context.Context, topicConfig func(topic string) *config.Topic) error {
	begun := time.Now()
	all, err := s.Directories.scan()
	if err != nil {
		return err
	}
	s.table.beginLoading()
	defer s.table.endLoading()
	configs, err := topicConfigs(all, topicConfig)
	if err != nil {
		return err
	}
	l := &loader{table: s.table, opener: s.opener, configs: configs}
	defer l.closeJournals()
	if err := l.plan(ctx, s.Directories, all); err != nil {
		return err
	}
	for d := range s.Directories.online() {
		file, _ := d.doubtsFile.read(d, s.cfg.FileID, len(s.Directories)) // loadDoubts handles an error
		d.sameBoot = file.sameBoot
		l.noteNotDurable(d, file)
	}
	s.Placement.setMissing(l.findMissing())
	stopReport := s.reportProgress(l)
	err = l.openAll(ctx, l.open)
	stopReport()
	if err != nil {
		return err
	}
	l.syncReplayed()
	for _, pl := range s.table.onlineLogs() {
		s.Bounds.raiseFor(pl)
	}
	s.Generations.load()
	s.loadDoubts(l)
	s.Mover.continueMoves()
	for d := range s.Directories.online() {
		d.loaded.Store(true) // from here on, a truncation or a stop rewrites the checkpoints too
		// Recovery may have changed the logs' offsets, so rewrite the checkpoints. If the disk is too full for that, the directory
		// stays online, but nothing is appended until the checkpoints are written.
		d.failUnlessFull(d.checkpoints.updateAll())
		d.failUnlessFull(d.beginJournal(&s.Doubts))
	}
	if err := s.Directories.requireOnline(); err != nil {
		return err
	}
	if len(l.jobs) > 0 {
		s.logger.Info("loaded logs", "count", len(l.jobs), "took", time.Since(begun).Round(time.Millisecond))
	}
	return nil
}

// loader opens the logs for one call of Load. After plan has returned, only its counters change,
// so all workers may use it.
type loader struct {
	table   *logTable
	opener  logOpener
	configs map[string]*config.Topic // by topic

	onDisk     map[*directory]*checkpointOffsets
	journals   map[*directory]*journal.Contents
	notDurable map[protocol.TopicPartition]bool // the logs that were not durable when the last process crashed
	jobs       []*foundDir                      // the logs to open, in order; a job's cost is the number of bytes that its recovery must read
	allBytes   int64                            // the sum of the jobs' costs

	doneLogs, doneBytes atomic.Int64 // for the reports of progress
}

// checkpointOffsets has the content of one log directory's checkpoint files at the start: one map for each file.
type checkpointOffsets [checkpointKinds]map[protocol.TopicPartition]int64

// topicConfigs returns the configuration of each topic that has a log in all. It fails if one is unknown.
func topicConfigs(all []*foundDir, topicConfig func(string) *config.Topic) (map[string]*config.Topic, error) {
	configs := map[string]*config.Topic{}
	var unknown []string
	for _, f := range all {
		hasLog := f.kind == liveDir || f.kind == futureDir
		if _, asked := configs[f.tp.Topic]; asked || !hasLog {
			continue
		}
		cfg := topicConfig(f.tp.Topic)
		if cfg == nil {
			unknown = append(unknown, f.tp.Topic)
		}
		configs[f.tp.Topic] = cfg
	}
	if len(unknown) > 0 {
		return nil, fmt.Errorf("unknown configuration of topics %s", strings.Join(unknown, ", "))
	}
	return configs, nil
}

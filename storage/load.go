package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/semaphore"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// checkpointOffsets has the content of one directory's checkpoint files at the start.
type checkpointOffsets [checkpointKinds]map[protocol.TopicPartition]int64

// Load opens all logs. That is quick in a directory with a clean stop. In others, each log is
// recovered from its recovery point on, several at a time, those with most data to read first.
// Deleted partitions are not opened; their delay before removal begins again.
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
	all, err := s.scan()
	if err != nil {
		return err
	}
	s.setLoading(true)
	defer s.setLoading(false)
	configs, err := topicConfigs(all, topicConfig)
	if err != nil {
		return err
	}
	onDisk := map[*directory]*checkpointOffsets{}
	for _, d := range s.dirs {
		if !d.online() {
			continue
		}
		if onDisk[d], err = d.beginLoading(); err != nil {
			d.fail(err)
		}
	}
	jobs := s.planLoading(all)
	if err := s.sortByCost(ctx, jobs, onDisk); err != nil {
		return err
	}
	s.findMissing(jobs, onDisk)
	progress := newLoading(jobs)
	stopReport := s.reportProgress(progress)
	err = s.openAll(ctx, jobs, func(f *foundDir) error {
		defer progress.opened(f)
		return s.openFound(f, onDisk[f.dir], configs[f.tp.Topic])
	})
	stopReport()
	if err != nil {
		return err
	}
	s.continueMoves()
	for _, d := range s.dirs {
		if d.online() {
			s.finishLoading(d)
		}
	}
	if err := s.requireOnline(); err != nil {
		return err
	}
	if len(jobs) > 0 {
		s.logger.Info("loaded logs", "count", len(jobs), "took", time.Since(begun).Round(time.Millisecond))
	}
	return nil
}

// beginLoading removes the clean-shutdown marker and reads the checkpoints. If the broker
// crashes from here on, the next load recovers the directory.
func (d *directory) beginLoading() (*checkpointOffsets, error) {
	clean, err := d.consumeMarker()
	if err != nil {
		return nil, err
	}
	d.clean = clean
	var l checkpointOffsets
	for kind := range checkpointKinds {
		if l[kind], err = d.checkpoints.load(kind); err != nil {
			return nil, err
		}
		d.clean = d.clean && !d.checkpoints.damaged[kind] // a clean stop leaves no damaged file
	}
	return &l, nil
}

// planLoading returns the logs to open. It also handles the directories that are not opened.
func (s *Store) planLoading(all []*foundDir) []*foundDir {
	var jobs []*foundDir
	renamed := map[*directory]bool{}
	for _, f := range all {
		switch {
		case !f.dir.online():
		case f.kind == deleteDir:
			f.dir.removals.add(f.dir.join(f.name), time.Now())
		case f.kind == unfinishedDir:
			s.logger.Warn("removing a partition directory that was left over when the broker ended", "dir", f.dir.join(f.name))
			if err := f.dir.renameForDeletion(f.name, f.tp); err != nil {
				f.dir.failUnlessFull(err)
			}
			renamed[f.dir] = true
		case f.kind == strayDir:
			// Someone set it aside and may want to look at it, so do not touch it.
			s.logger.Warn("ignoring a partition directory with the suffix -stray", "dir", f.dir.join(f.name))
		default:
			f.dir.partitionCount.Add(1)
			jobs = append(jobs, f)
		}
	}
	for d := range renamed {
		// After a power failure the directory could be back, and the partition deleted elsewhere.
		if err := d.fs.SyncDir(d.path); err != nil {
			d.fail(err)
		}
	}
	return jobs
}

// sortByCost puts the logs first whose recovery reads the most, so that no worker begins a long one last.
func (s *Store) sortByCost(ctx context.Context, jobs []*foundDir, onDisk map[*directory]*checkpointOffsets) error {
	err := parallel(ctx, s.workers(), jobs, func(f *foundDir) error {
		if !f.dir.clean {
			f.cost = f.recoveryCost(onDisk[f.dir][recoveryPoints][f.tp])
		}
		return nil
	})
	slices.SortStableFunc(jobs, func(a, b *foundDir) int { return cmp.Compare(b.cost, a.cost) })
	return err
}

// findMissing finds partitions that have a high watermark but no directory.
func (s *Store) findMissing(jobs []*foundDir, onDisk map[*directory]*checkpointOffsets) {
	vanished := map[protocol.TopicPartition]int64{}
	for d, l := range onDisk {
		if d.online() {
			for tp, offset := range l[highWatermarks] {
				if offset > 0 {
					vanished[tp] = max(vanished[tp], offset)
				}
			}
		}
	}
	for _, f := range jobs {
		delete(vanished, f.tp)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing = vanished
}

// recoveryCost returns the number of bytes in the segments that recovery has to read. It only
// decides the order of loading, so errors are ignored here; opening the log will report them.
func (f *foundDir) recoveryCost(recoveryPoint int64) int64 {
	entries, err := f.dir.fs.ReadDir(f.dir.join(f.name))
	if err != nil {
		return 0
	}
	var total, before int64
	for _, e := range entries {
		base, isLog := strings.CutSuffix(e.Name(), ".log")
		if !isLog {
			continue
		}
		offset, err := strconv.ParseInt(base, 10, 64)
		if err != nil {
			continue
		}
		info, err := e.Info()
		if err != nil {
			continue
		}
		if offset < recoveryPoint {
			before = info.Size() // the last of these segments contains the recovery point
			continue
		}
		total += info.Size()
	}
	return total + before
}

func topicConfigs(all []*foundDir, topicConfig func(string) *config.Topic) (map[string]*config.Topic, error) {
	configs := map[string]*config.Topic{}
	var unknown []string
	for _, f := range all {
		if _, asked := configs[f.tp.Topic]; asked || f.kind != liveDir && f.kind != futureDir {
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

// openFound opens one log. If the directory has failed, it is offline, and the error is nil.
func (s *Store) openFound(f *foundDir, l *checkpointOffsets, cfg *config.Topic) error {
	d := f.dir
	if !d.online() {
		return nil
	}
	path := d.join(f.name)
	cleaned, found := l[cleanerOffsets][f.tp]
	if !found {
		cleaned = noEntry
	}
	log, err := commitlog.Open(s.options(d, path, f.tp, cfg, commitlog.Options{
		Clean:         d.clean,
		RecoveryPoint: l[recoveryPoints][f.tp],
		StartOffset:   l[logStarts][f.tp],
		HighWatermark: l[highWatermarks][f.tp],
		CleanedOffset: cleaned,
	}))
	if err != nil {
		d.tainted.Store(true)
		if vfs.IsNoSpace(err) {
			err = fmt.Errorf("the disk is too full for its recovery, %d bytes are free; make some room and start again: %w", d.space.free(), err)
		}
		if errors.Is(err, kerr.KafkaStorageError) || !d.online() {
			d.fail(err)
			return nil
		}
		return fmt.Errorf("open %s: %w", path, err)
	}
	h := newPartitionLog(f.tp, d, log)
	for kind := range checkpointKinds {
		if offset, found := l[kind][f.tp]; found {
			h.savedOffsets[kind] = offset
		}
	}
	d.checkpoints.add(h)
	s.mu.Lock()
	defer s.mu.Unlock()
	if newer, changed := s.changedWhileLoading[f.tp.Topic]; changed {
		log.SetConfig(newer)
	}
	if f.kind == futureDir {
		s.moves[f.tp] = &Move{store: s, to: h}
	} else {
		s.addLog(h)
	}
	return nil
}

// finishLoading updates the checkpoints to the real offsets of the logs, and puts the directory
// into service. If the disk is full, nothing is appended until the checkpoints are written.
func (s *Store) finishLoading(d *directory) {
	d.loaded.Store(true)
	if err := d.checkpoints.updateAll(); err != nil {
		d.failUnlessFull(err)
	}
}

const (
	// recoveryWorkers is how many logs are recovered at a time. Recovering a short log mostly waits for an
	// fsync, and the file system combines those that wait together.
	recoveryWorkers = 32
	// longRecovery is the number of bytes from which recovering a log mostly reads.
	longRecovery = 1 << 20
)

// openAll calls open for all jobs. Only a few long recoveries run at a time, because they compete for the disk.
func (s *Store) openAll(ctx context.Context, jobs []*foundDir, open func(*foundDir) error) error {
	workers := s.workers()
	if slices.ContainsFunc(jobs, func(f *foundDir) bool { return !f.dir.clean }) {
		affordable := s.files.Budget().MaxFiles / 4 // each worker needs a few file descriptors
		workers = cmp.Or(s.cfg.LoadWorkers, max(workers, min(recoveryWorkers, affordable)))
	}
	reading := semaphore.NewWeighted(int64(s.workers()))
	return parallel(ctx, workers, jobs, func(f *foundDir) error {
		if f.cost >= longRecovery {
			if err := reading.Acquire(ctx, 1); err != nil {
				return context.Cause(ctx)
			}
			defer reading.Release(1)
		}
		return open(f)
	})
}

func (s *Store) workers() int {
	if s.cfg.LoadWorkers > 0 {
		return s.cfg.LoadWorkers
	}
	return 2 * runtime.GOMAXPROCS(0)
}

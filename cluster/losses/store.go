// Package losses keeps the reports about lost records in ZooKeeper, until an operator acknowledges them.
//
// One power failure can cause a report for each partition, and those partitions have no leader until it is stored. So the reports share
// a fixed number of znodes ("pages"), and any number of them takes at most one write for each page. A report's subject is its kind with
// its partition or transactional id. A hash of the subject chooses the page. So a repeated report meets the first one there, whichever
// broker has written that.
//
// The storage is bounded, although nobody may ever acknowledge. Old reports are merged, and keep only their count (merge.go).
package losses

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const (
	// timeout limits each operation of a Store. An operation that is repeated does not write the finished pages again.
	timeout = 20 * time.Second
	// pagesAtOnce is how many pages are read or changed at a time. The rest of the session's requests stay free for the controller.
	pagesAtOnce = 8
)

// Store has the reports of the whole cluster. It is safe for concurrent use.
type Store struct {
	zk     *zkmeta.Losses
	logger *slog.Logger
}

// New returns a Store.
func New(zk *zkmeta.Client, logger *slog.Logger) *Store {
	return &Store{zk: zk.Losses, logger: logger}
}

// Record stores reports durably. After an error, some may be stored. A report that is there already is not added again, unless it
// was acknowledged. Two reports are the same if their kind, partition, From, transaction and detail are.
// A zero Time means now.
func (s *Store) Record(ctx context.Context, losses []replicastatus.Loss) error {
	byPage := map[int][]replicastatus.Loss{}
	now := time.Now()
	for _, l := range losses {
		l = normalize(l, now)
		page := subjectOf(l).page()
		byPage[page] = append(byPage[page], l)
	}
	// The order of a map is random, so brokers that write at the same time seldom meet at a page.
	return s.changePages(ctx, slices.Collect(maps.Keys(byPage)), func(page int, stored []replicastatus.Loss) []replicastatus.Loss {
		return add(stored, byPage[page])
	})
}

// List reads all reports from ZooKeeper. They are sorted by replicastatus.CompareLosses.
func (s *Store) List(ctx context.Context) ([]replicastatus.Loss, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := s.zk.Sync(ctx); err != nil {
		return nil, err
	}
	numbers, err := s.zk.Existing(ctx, nil)
	if err != nil {
		return nil, err
	}
	var pages [zkmeta.LossPages][]replicastatus.Loss
	err = forEachPage(ctx, numbers, func(ctx context.Context, number int) error {
		page, err := s.zk.Read(ctx, number, nil)
		pages[number] = reportsOf(page)
		return err
	})
	if err != nil {
		return nil, err
	}
	all := slices.Concat(pages[:]...)
	slices.SortStableFunc(all, replicastatus.CompareLosses)
	return all, nil
}

// Acknowledge removes reports that List has returned. One that has changed since then stays. After an error, some may be removed.
// by has keys and values that name the operator in the log.
func (s *Store) Acknowledge(ctx context.Context, losses []replicastatus.Loss, by ...any) error {
	seen := make(map[replicastatus.Loss]bool, len(losses))
	for _, l := range losses {
		seen[l] = true
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	numbers, err := s.zk.Existing(ctx, nil) // a report without a subject can be in any page
	if err != nil {
		return err
	}
	err = s.changePages(ctx, numbers, func(_ int, stored []replicastatus.Loss) []replicastatus.Loss {
		return slices.DeleteFunc(stored, func(l replicastatus.Loss) bool { return seen[l] })
	})
	logger := s.logger.With(by...).With("reports", len(losses))
	if err != nil {
		logger.Warn("an operator may have acknowledged some losses, but not all") // the operator gets the error
		return err
	}
	logger.Info("an operator has acknowledged losses")
	return nil
}

// pageChange returns the new reports of a page. It may change stored, and may be called again for the same page.
type pageChange func(page int, stored []replicastatus.Loss) []replicastatus.Loss

func (s *Store) changePages(ctx context.Context, numbers []int, change pageChange) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return forEachPage(ctx, numbers, func(ctx context.Context, number int) error { return s.changePage(ctx, number, change) })
}

func forEachPage(ctx context.Context, numbers []int, do func(ctx context.Context, number int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(pagesAtOnce)
	for _, number := range numbers {
		group.Go(func() error { return do(ctx, number) })
	}
	return group.Wait()
}

// changePage begins again if another writer was faster.
func (s *Store) changePage(ctx context.Context, number int, change pageChange) error {
	for {
		page, err := s.zk.Read(ctx, number, nil)
		if err != nil {
			return err
		}
		stored := reportsOf(page)
		page.Losses = change(number, slices.Clone(stored))
		if slices.Equal(page.Losses, stored) {
			return nil
		}
		written, err := s.zk.Write(ctx, page)
		for errors.Is(err, zkmeta.ErrLossPageFull) {
			page.Losses = makeRoom(page.Losses)
			written, err = s.zk.Write(ctx, page)
		}
		if err != nil || written {
			return err
		}
	}
}

// reportsOf returns the reports of a page. An unreadable page must neither block elections nor pass unnoticed, so it counts as a report.
func reportsOf(page zkmeta.LossPage) []replicastatus.Loss {
	if page.Unreadable {
		return []replicastatus.Loss{{
			Kind:      replicastatus.LostOther,
			Partition: -1,
			Detail:    "A znode below " + zkmeta.LossesPath + " was unreadable. It may have had reports.",
		}}
	}
	return page.Losses
}

package zkmeta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// LossesPath has the reports about lost records, which the operator can list. They are spread over up to LossPages children, the
// "pages". Kafka does not use it.
const LossesPath = "/gracchus_losses"

// LossPages is the number of pages. It is part of the stored format, because a hash chooses the page of a report.
const LossPages = 64

// MaxLossPageBytes limits a page to half of what ZooKeeper accepts by default.
const MaxLossPageBytes = 512 << 10

// ErrLossPageFull means that the reports do not fit into a page.
var ErrLossPageFull = errors.New("zkmeta: too many reports of losses for one znode")

// LossPage is a child of LossesPath.
type LossPage struct {
	Number int
	Losses []replicastatus.Loss // the oldest first
	// Unreadable means that the znode has something else than reports.
	Unreadable bool

	exists  bool
	version int32
}

type lossPageJSON struct {
	Version int                  `json:"version"`
	Losses  []replicastatus.Loss `json:"losses"`
}

// Losses reads and writes the pages.
type Losses struct{ tree }

func lossPagePath(number int) string { return LossesPath + "/" + strconv.Itoa(number) }

// Existing returns the numbers of the pages that exist. The watch w, which may be nil, fires when there is another one.
func (z *Losses) Existing(ctx context.Context, w *session.Watch) ([]int, error) {
	_, exists, err := z.getOrWatch(ctx, LossesPath, w)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", LossesPath, err)
	}
	if !exists {
		return nil, nil
	}
	names, err := z.children(ctx, LossesPath, w)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", LossesPath, err)
	}
	var numbers []int
	for _, name := range names {
		number, err := strconv.Atoi(name)
		if err == nil && number >= 0 && number < LossPages && name == strconv.Itoa(number) {
			numbers = append(numbers, number)
		}
	}
	return numbers, nil
}

// Sync makes later reads see all that was written before.
func (z *Losses) Sync(ctx context.Context) error {
	if _, err := z.doOne(ctx, session.Sync("/")); err != nil {
		return fmt.Errorf("sync with ZooKeeper's leader: %w", err)
	}
	return nil
}

// Read returns a page. A missing page is empty. The watch w, which may be nil, fires when an existing page changes.
func (z *Losses) Read(ctx context.Context, number int, w *session.Watch) (LossPage, error) {
	r, err := z.doOne(ctx, session.Get(lossPagePath(number), w))
	if errors.Is(err, session.ErrNoNode) {
		return LossPage{Number: number}, nil
	}
	if err != nil {
		return LossPage{}, fmt.Errorf("read %s: %w", lossPagePath(number), err)
	}
	page := LossPage{Number: number, exists: true, version: r.Stat.Version}
	var content lossPageJSON
	if json.Unmarshal(r.Data, &content) != nil || content.Version != 1 {
		page.Unreadable = true
		return page, nil
	}
	page.Losses = content.Losses
	return page, nil
}

// Write replaces a page that Read has returned. It returns false if the page has changed since. An empty page is not deleted,
// because its version would begin again, and a writer could miss a change.
func (z *Losses) Write(ctx context.Context, page LossPage) (written bool, err error) {
	data, err := json.Marshal(lossPageJSON{Version: 1, Losses: page.Losses})
	if err != nil {
		return false, err
	}
	if len(data) > MaxLossPageBytes {
		return false, ErrLossPageFull
	}
	path := lossPagePath(page.Number)
	if page.exists {
		_, err = z.doOne(ctx, session.Set(path, data, page.version))
	} else {
		err = z.createRecursive(ctx, path, data)
	}
	if errors.Is(err, session.ErrBadVersion) || errors.Is(err, session.ErrNodeExists) || errors.Is(err, session.ErrNoNode) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("write %s: %w", path, err)
	}
	return true, nil
}

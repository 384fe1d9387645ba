package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	scrubFileName     = "gracchus-scrub.json"
	maxScrubFileBytes = 8 << 20
	// scrubSaveGap is the shortest time between two writes, so that thousands of damaged logs share a few.
	scrubSaveGap = 5 * time.Second
	// scrubSaveRetry is the time until a failed write is repeated.
	scrubSaveRetry = time.Minute
)

// scrubFile stores the scrubber's place and the history of damage of one log directory. No record depends on it: without the file,
// or with an older one, the scrubber reads some logs again, and the operator sees less history.
type scrubFile struct {
	dir     *directory
	request chan struct{} // asks for a write
}

type savedScrub struct {
	savedJobs
	savedHistory
}

// scrubEnvelope is the content of the file. The checksum covers the bytes of State, so a later release can add fields.
type scrubEnvelope struct {
	CRC   uint32          `json:"crc32"`
	State json.RawMessage `json:"state"`
}

// load reads the file. It changes nothing on the disk.
func (f *scrubFile) load() {
	d := f.dir
	data, err := vfs.ReadFile(d.fs, d.join(scrubFileName), maxScrubFileBytes)
	if errors.Is(err, fs.ErrNotExist) || !d.online() {
		return
	}
	var saved savedScrub
	if err == nil {
		saved, err = decodeScrubFile(data)
	}
	if err != nil {
		d.noteRepairedFile(scrubFileName, err, "The scrubber begins anew, and the history of earlier damage is lost.")
		return
	}
	d.scrubJobs.restore(saved.savedJobs)
	d.damageHistory.restore(saved.savedHistory)
}

func decodeScrubFile(data []byte) (saved savedScrub, err error) {
	var envelope scrubEnvelope
	if err := json.Unmarshal(data, &envelope); err != nil {
		return saved, fmt.Errorf("the file is no valid JSON: %w", err)
	}
	if crc32.ChecksumIEEE(envelope.State) != envelope.CRC {
		return saved, errors.New("the checksum of the file is wrong")
	}
	err = json.Unmarshal(envelope.State, &saved)
	return saved, err
}

// saveSoon requests a write. It never blocks.
func (f *scrubFile) saveSoon() { async.Signal(f.request) }

// run writes the file on request until ctx ends, and once more if a change is unsaved then.
func (f *scrubFile) run(ctx context.Context) {
	for async.Wait(ctx, f.request) == nil && f.dir.online() {
		gap := scrubSaveGap
		if saved := f.save(); !saved {
			f.saveSoon()
			gap = scrubSaveRetry
		}
		_ = async.Sleep(ctx, gap)
		if ctx.Err() != nil {
			break
		}
	}
	hasChange := len(f.request) > 0 || f.dir.scrubJobs.hasUnsavedSteps()
	if hasChange && f.dir.online() {
		f.save()
	}
}

// save writes the file, and logs an error that nobody else does.
func (f *scrubFile) save() (saved bool) {
	d := f.dir
	if n := d.damageLines.Suppressed(); n > 0 {
		d.logger.Error("more lines about damage were left out: gracchus cluster damage lists it", "dir", d.path, "lines", n)
	}
	err := f.write(savedScrub{savedJobs: d.scrubJobs.snapshot(), savedHistory: d.damageHistory.snapshot()})
	if err != nil && d.online() && !vfs.IsNoSpace(err) { // a failed and a full directory are logged once, when that happens
		d.logger.Warn("the scrubber's state was not saved", "dir", d.path, "err", err)
	}
	return err == nil
}

func (f *scrubFile) write(saved savedScrub) error {
	state, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	data := fmt.Appendf(nil, "{\"crc32\":%d,\"state\":%s}\n", crc32.ChecksumIEEE(state), state)
	return vfs.WriteFileAtomic(f.dir.fs, f.dir.join(scrubFileName), data)
}

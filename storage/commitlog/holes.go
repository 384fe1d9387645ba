package commitlog

import (
	"errors"
	"io/fs"
	"math"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A hole before a log's last batch is suspect after a crash: no later batch confirms its base offset. But a log that gets the batches
// of a compacted one gets true holes. So before such an append, the log stores how far its holes reach.

// noteHoles durably stores that batches below an offset may follow a hole. The caller holds mu.
func (d *logDir) noteHoles(below int64) error {
	return vfs.WriteFileAtomic(d.fs, d.join(holesFile), append(strconv.AppendInt(nil, below, 10), '\n'))
}

// holesBelow returns the last offset that noteHoles has got, or 0. If the file is damaged, any batch may follow a hole.
func (d *logDir) holesBelow() (int64, error) {
	data, err := vfs.ReadFile(d.fs, d.join(holesFile), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if below, parseErr := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64); parseErr == nil {
		return below, err
	}
	return math.MaxInt64, err
}

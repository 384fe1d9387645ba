package damagetest

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"strings"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Damage is one change of a log directory.
type Damage struct {
	// Path is the file or directory, within the log directory.
	Path string
	// IsDirectory says that an older version replaces a whole directory.
	IsDirectory bool
	// Raise is set if the last batch of a segment gets a later leader epoch.
	Raise *EpochRaise

	what string
	// from is the first offset of the batches that are hit, and to the first offset after them. They are equal if none is known.
	from, to int64
	apply    func() error
}

// EpochRaise is a change of the leader epoch of the batch that begins at Offset.
type EpochRaise struct {
	Offset   int64
	From, To int32
}

// Apply does the damage. The directory must not have changed since the choice.
func (d Damage) Apply() error { return d.apply() }

func (d Damage) String() string {
	if d.from == d.to {
		return fmt.Sprintf("%s: %s", d.Path, d.what)
	}
	return fmt.Sprintf("%s: %s, offsets %d to %d", d.Path, d.what, d.from, d.to-1)
}

// HitsOnlyReplica reports whether the damage hits a batch that no other replica has yet. others are the log directories of those
// replicas. Their brokers must be stopped, and their logs intact.
func (d Damage) HitsOnlyReplica(others ...Target) (bool, error) {
	if d.from == d.to {
		return false, nil
	}
	for _, t := range others {
		log, err := ReadLog(t.FS, path.Join(t.Dir, path.Dir(d.Path)))
		if err != nil || log.End() >= d.to {
			return false, err
		}
	}
	return true, nil
}

func (d Damage) overlaps(other Damage) bool { return d.from < other.to && other.from < d.to }

// overwrite changes a file in place, so that a broker that has it open sees the change. Like a bad disk, it keeps the file's time.
func (t Target) overwrite(name string, position int, data []byte, size int) error {
	name = path.Join(t.Dir, name)
	before, err := t.FS.Stat(name)
	if err != nil {
		return err
	}
	f, err := t.FS.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, int64(position))
	if err == nil && size != keepSize {
		err = f.Truncate(int64(size))
	}
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return t.FS.SetModTime(name, before.ModTime())
}

// keepSize tells overwrite not to truncate the file.
const keepSize = -1

// IsAlarm reports whether a line of a broker's log says that it has found damage.
func IsAlarm(line string) bool {
	return strings.Contains(line, `msg="a file is damaged"`) || strings.Contains(line, `msg="a file was damaged"`)
}

// FlipIn changes a bit in the first occurrence of a text in a file.
func FlipIn(fsys vfs.FS, file, text string) error {
	content, err := vfs.ReadFile(fsys, file, math.MaxInt32)
	if err != nil {
		return err
	}
	position := bytes.Index(content, []byte(text))
	if position < 0 {
		return fmt.Errorf("%s lacks the text %q", file, text)
	}
	return Target{FS: fsys}.overwrite(file, position, []byte{content[position] ^ 1}, keepSize)
}

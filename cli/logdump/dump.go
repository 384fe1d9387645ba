// Package logdump reads and verifies the files of a partition's log for `gracchus log dump`. It only reads, takes no lock, and holds
// one batch in memory. A broker may change the files meanwhile. A [Dump] examines the files. Its chain follows a log's offsets from
// batch to batch: chain.next is the offset that is expected next. A gap is a range of offsets that is absent before a segment.
// Compaction may explain it, or a segment is lost. The package is not a public API.
package logdump

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
)

// Item is one thing that was found: a file, a batch, a record, an entry of an index, or a problem.
type Item struct {
	Type   string
	Fields []Field
}

// Field is a named value of an item: a number, a bool, a string, [Content], [Raw], [Headers], or a map for JSON.
// It is valid only until the callback [Dump.Show] returns.
type Field struct {
	Name  string
	Value any
}

// Content is a key or a value of a record. nil is null.
type Content []byte

// Raw has bytes that could not be read as anything.
type Raw []byte

// Detail says which items are shown. It does not affect what is verified.
type Detail int

// The levels of detail. Each includes those before it.
const (
	Problems Detail = iota
	Batches         // also files, and the entries of indexes and snapshots
	Records
)

// Dump examines files. Set the first group of fields, and call Path for each file or directory. The callback Show gets each item.
type Dump struct {
	Detail   Detail
	From, To int64  // batches and records outside of these offsets are not shown; To is inclusive
	Topic    string // selects the decoder for records of an internal topic; "" means the topic in the name of each file's directory
	MaxBatch int    // the records of a batch with more bytes than this, stored or decompressed, are not read
	Show     func(Item) error

	Totals  Totals
	path    string // the path of the current file
	showErr error  // the first error of Show
	chain   chain  // follows the offsets from one segment of the current log to the next, to find missing ones
}

// Totals counts what was examined.
type Totals struct {
	Files, Batches, Records int64
	Damaged                 int64 // damaged places
	Unread                  int64 // files and batches that could not be examined
	Gaps                    int64 // gaps between segments that may come from compaction, and so do not count as damage
}

func (t Totals) problems() int64 { return t.Damaged + t.Unread }

// Path examines a file, the directory of a partition, or a log directory. It returns an error if the path is none of these,
// or if Show fails. It passes all other errors to Show as problems.
func (d *Dump) Path(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	before := d.Totals
	d.chain = chain{}
	switch {
	case info.IsDir():
		d.examineDirectory(path)
		foundNothing := d.Totals.Files == before.Files && d.Totals.problems() == before.problems()
		if foundNothing {
			return fmt.Errorf("%s has no segment files; name a log directory, the directory of a partition, or a file in it", path)
		}
	case !info.Mode().IsRegular() || parseName(info.Name()).suffix == "":
		return fmt.Errorf("%s is no file of a log: their names end with %s", path, strings.Join(suffixes, ", "))
	default:
		d.examineFile(path, singleFile)
		// An index of aborted transactions can look sound, but lack entries. Only its segment shows that.
		if strings.HasSuffix(path, ".txnindex") && d.Totals.problems() == before.problems() {
			d.checkAbortsOfIndex(path)
		}
	}
	return d.showErr
}

// dumpScope says whether a file is examined together with the other files of its directory.
type dumpScope int

const (
	singleFile dumpScope = iota
	wholeDirectory
)

// examineFile examines one file, and reports whether it could be opened. A broker may have deleted a file since its directory was
// listed, which is not reported.
func (d *Dump) examineFile(path string, scope dumpScope) (found bool) {
	if d.showErr != nil {
		return false
	}
	d.path = path
	f, err := openFileReader(path)
	if err != nil {
		mayBeDeleted := scope == wholeDirectory && errors.Is(err, os.ErrNotExist)
		if !mayBeDeleted {
			d.reportUnexamined(0, "%v", err)
			return false
		}
		// A broken symbolic link gives the same error as a deleted file, but it is a problem.
		if target, err := os.Readlink(path); err == nil {
			d.reportUnexamined(0, "the symbolic link leads to %s, which does not exist", target)
		}
		return false
	}
	defer f.close()
	d.Totals.Files++
	d.show(Batches, "file", Field{"path", path}, Field{"bytes", f.size})
	name := parseName(filepath.Base(path))
	switch name.suffix {
	case ".log":
		d.examineSegment(f, name.base, scope)
	case ".snapshot":
		d.examineSnapshot(f)
	default:
		d.examineIndex(f, name, scope)
	}
	if f.err != nil {
		d.reportUnexamined(f.errAt, "%v", f.err)
	}
	return true
}

func (d *Dump) show(detail Detail, kind string, fields ...Field) {
	if d.Detail >= detail && d.showErr == nil {
		d.showErr = d.Show(Item{kind, fields})
	}
}

// mostRaw is how many bytes of a damaged place are shown.
const mostRaw = 256

// reportDamage reports n bytes that are wrong.
func (d *Dump) reportDamage(f *fileReader, position, n int64, format string, args ...any) {
	if f.err != nil {
		return // the bytes could not be read, and [Dump.examineFile] reports that
	}
	d.Totals.Damaged++
	d.chain.nextIsReliable = false // after damage, it is unknown which offset must come next
	raw := make(Raw, min(n, mostRaw))
	read, _ := f.file.ReadAt(raw, position) // bypasses the fileReader, whose buffer the caller still uses
	d.show(Problems, "damage", Field{"path", d.path}, Field{"position", position}, Field{"bytes", n},
		Field{"cause", fmt.Sprintf(format, args...)}, Field{"hex", raw[:read]})
}

// reportMissing reports a file or a part of a log that is not there.
func (d *Dump) reportMissing(path, format string, args ...any) {
	d.Totals.Damaged++
	d.show(Problems, "damage", Field{"path", path}, Field{"position", int64(0)}, Field{"bytes", int64(0)},
		Field{"cause", fmt.Sprintf(format, args...)}, Field{"hex", Raw{}})
}

// reportUnexaminedPath reports a whole file or directory that could not be examined.
func (d *Dump) reportUnexaminedPath(path, format string, args ...any) {
	d.path = path
	d.reportUnexamined(0, format, args...)
}

// reportUnexamined reports that something at a byte position of d.path could not be examined.
func (d *Dump) reportUnexamined(position int64, format string, args ...any) {
	d.Totals.Unread++
	d.show(Problems, "unread", Field{"path", d.path}, Field{"position", position}, Field{"cause", fmt.Sprintf(format, args...)})
}

// lastOffsetOf returns the greatest offset that fits into a segment with this base offset. The indexes store offsets as 32-bit
// distances from the base. If the base is unknown (−1), or the sum would overflow, the only limit is that the next offset fits into
// an int64.
func lastOffsetOf(base int64) int64 {
	if base < 0 || base > math.MaxInt64-math.MaxInt32 {
		return math.MaxInt64 - 1
	}
	return base + math.MaxInt32
}

// checkAbortsOfIndex is for a .txnindex that the user has named without its segment. Only the segment tells which entries
// are missing, so the function examines the segment, and shows only the problems that concern the index.
func (d *Dump) checkAbortsOfIndex(path string) {
	scratch := d.scratchDump(func(problem Item) {
		if problem.Fields[0].Value == path { // the first field of a problem is its path
			d.Totals.Damaged++
			d.show(Problems, problem.Type, problem.Fields...)
		}
	})
	scratch.examineFile(strings.TrimSuffix(path, ".txnindex")+".log", singleFile)
}

// isIndexDamaged reports whether a dump of the whole directory finds a problem when it examines this index. It shows and counts
// nothing.
func (d *Dump) isIndexDamaged(path string) bool {
	scratch := d.scratchDump(func(Item) {})
	scratch.examineFile(path, wholeDirectory)
	return scratch.Totals.problems() != 0
}

// scratchDump returns a separate Dump with totals of its own. It passes each problem to onProblem, and shows nothing.
func (d *Dump) scratchDump(onProblem func(Item)) *Dump {
	return &Dump{To: math.MaxInt64, Topic: d.Topic, MaxBatch: d.MaxBatch, Show: func(problem Item) error {
		onProblem(problem)
		return nil
	}}
}

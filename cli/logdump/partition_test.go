package logdump

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// logDir is a log directory with the partition orders-0. That has three segments of two records with keys.
type logDir struct {
	*testing.T
	dir string
}

func newLogDir(t *testing.T) logDir {
	l := logDir{t, t.TempDir()}
	l.must(os.Mkdir(l.path(""), 0o700))
	for base := int64(0); base < 6; base += 2 {
		l.segment(base, "key", base, base+1)
		write(t, l.file(base, ".index"), nil)
		write(t, l.file(base, ".timeindex"), nil)
	}
	l.epochs(0)
	l.checkpoint("replication", 6)
	l.checkpoint("recovery-point", 0)
	return l
}

func (l logDir) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l logDir) path(name string) string { return filepath.Join(l.dir, "orders-0", name) }

func (l logDir) file(base int64, suffix string) string {
	return l.path(fmt.Sprintf("%020d%s", base, suffix))
}

// segment writes a batch for each offset. An empty key is null.
func (l logDir) segment(base int64, key string, offsets ...int64) {
	var content, k []byte
	if key != "" {
		k = []byte(key)
	}
	for _, offset := range offsets {
		content = append(content, batchAt(l.T, offset, k, []byte("value"))...)
	}
	write(l.T, l.file(base, ".log"), content)
}

// lostOffsets writes a segment with the batch that a leader appends after a power failure.
func (l logDir) lostOffsets(base int64) {
	gap := record.Gap(10_000)
	gap.SetBaseOffset(base)
	write(l.T, l.file(base, ".log"), gap)
}

func (l logDir) epochs(start int64) {
	write(l.T, l.path("leader-epoch-checkpoint"), fmt.Appendf(nil, "0\n1\n0 %d\n", start))
}

func (l logDir) checkpoint(kind string, offset int64) {
	write(l.T, filepath.Join(l.dir, kind+"-offset-checkpoint"), fmt.Appendf(nil, "0\n1\norders 0 %d\n", offset))
}

func (l logDir) removeSegment(base int64) {
	for _, suffix := range []string{".log", ".index", ".timeindex"} {
		l.must(os.Remove(l.file(base, suffix)))
	}
}

// link replaces a file or a directory with a symbolic link, and returns where it is now.
func (l logDir) link(path string) string {
	target := filepath.Join(l.TempDir(), "elsewhere")
	l.must(os.Rename(path, target))
	l.must(os.Symlink(target, path))
	return target
}

func TestWhatIsMissingFromALog(t *testing.T) {
	race.SkipSequential(t)
	garbage := []byte(strings.Repeat("garbage ", 20))
	for name, tt := range map[string]struct {
		change func(l logDir)
		want   string // a part of the only problem; "" if there is none
		gaps   int64
	}{
		"nothing":                     {change: func(logDir) {}},
		"first .log":                  {change: func(l logDir) { l.must(os.Remove(l.file(0, ".log"))) }, want: "0.log position=0 bytes=0 cause=the segment is missing"},
		"middle .log":                 {change: func(l logDir) { l.must(os.Remove(l.file(2, ".log"))) }, want: "2.log position=0 bytes=0 cause=the segment is missing"},
		"last .log":                   {change: func(l logDir) { l.must(os.Remove(l.file(4, ".log"))) }, want: "4.log position=0 bytes=0 cause=the segment is missing"},
		"first segment":               {change: func(l logDir) { l.removeSegment(0) }, want: "the first segment is missing"},
		"middle segment":              {change: func(l logDir) { l.removeSegment(2) }, want: "offsets 2 to 3"},
		"last segment":                {change: func(l logDir) { l.removeSegment(4) }, want: "end before offset 4, but its checkpoints or snapshots have offset 6"},
		"all segments":                {change: func(l logDir) { l.removeSegment(0); l.removeSegment(2); l.removeSegment(4) }, want: "the end of the log is missing"},
		"the directory":               {change: func(l logDir) { l.must(os.RemoveAll(l.path(""))) }, want: "the directory of the partition is missing"},
		"emptied segment":             {change: func(l logDir) { l.segment(2, "key") }, want: "offsets 2 to 3"},
		"last batch":                  {change: func(l logDir) { l.segment(4, "key", 4) }, want: "the end of the log is missing"},
		"last segment is zeros":       {change: func(l logDir) { write(l.T, l.file(4, ".log"), make([]byte, 200)) }, want: "the end of the log is missing"},
		"batch of a log without keys": {change: func(l logDir) { l.segment(4, "", 4, 9) }, want: "had only reached 5"},
		".log of a compacted log":     {change: func(l logDir) { l.checkpoint("cleaner", 4); l.must(os.Remove(l.file(2, ".log"))) }, want: "the segment is missing"},
		"segment after the cleaned":   {change: func(l logDir) { l.checkpoint("cleaner", 2); l.removeSegment(2) }, want: "offsets 2 to 3"},
		"segment before lost offsets": {change: func(l logDir) { l.removeSegment(2); l.lostOffsets(6) }, want: "offsets 2 to 3"},

		"lost offsets":            {change: func(l logDir) { l.lostOffsets(6) }},
		"compaction":              {change: func(l logDir) { l.checkpoint("cleaner", 4); l.removeSegment(2) }, gaps: 1},
		"copy of a compacted log": {change: func(l logDir) { l.removeSegment(2); l.segment(4, "key", 4, 9) }, gaps: 1},
		"retention":               {change: func(l logDir) { l.epochs(2); l.removeSegment(0) }},
		"tiered storage":          {change: func(l logDir) { write(l.T, l.path("gracchus-tiered"), nil); l.removeSegment(0) }},
		"retention left indexes":  {change: func(l logDir) { l.epochs(2); l.must(os.Remove(l.file(0, ".log"))) }},
		"retention at work":       {change: func(l logDir) { l.must(os.Rename(l.file(0, ".log"), l.file(0, ".log.deleted"))) }},
		"deleted records":         {change: func(l logDir) { l.checkpoint("log-start", 3); l.removeSegment(0) }},
		"start within a segment":  {change: func(l logDir) { l.epochs(1) }},
		"compaction at work":      {change: func(l logDir) { l.must(os.Rename(l.file(2, ".log"), l.file(2, ".log.swap"))) }},
		"deleted partition":       {change: func(l logDir) { l.removeSegment(2); l.must(os.Rename(l.path(""), l.path("")+".0a1b-delete")) }},
		"intact link":             {change: func(l logDir) { l.link(l.file(2, ".log")) }},

		"damage behind a link":   {change: func(l logDir) { write(l.T, l.link(l.file(2, ".log")), garbage) }, want: "no intact batch"},
		"link to nothing":        {change: func(l logDir) { l.must(os.Remove(l.link(l.file(2, ".log")))) }, want: "the symbolic link leads to"},
		"partition's dead link":  {change: func(l logDir) { l.must(os.RemoveAll(l.link(l.path("")))) }, want: "unread path="},
		"directory as a segment": {change: func(l logDir) { l.must(os.Remove(l.file(2, ".log"))); l.must(os.Mkdir(l.file(2, ".log"), 0o700)) }, want: "is no regular file"},
		"damaged .swap":          {change: func(l logDir) { write(l.T, l.file(2, ".log.swap"), garbage) }, want: ".log.swap"},
		"deeper directory":       {change: func(l logDir) { l.must(os.MkdirAll(filepath.Join(l.dir, "second", "orders-1"), 0o700)) }, want: "too deep"},
		"damaged checkpoint":     {change: func(l logDir) { write(l.T, filepath.Join(l.dir, "replication-offset-checkpoint"), garbage) }, want: "without the checkpoints"},
		"damaged epochs":         {change: func(l logDir) { write(l.T, l.path("leader-epoch-checkpoint"), garbage) }, want: "without the leader epochs"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLogDir(t)
			l.must(os.CopyFS(filepath.Join(l.dir, "golden-0"), os.DirFS(kafkaPartition))) // so there is always something to examine
			tt.change(l)
			paths := []string{l.dir}
			if _, err := os.Stat(l.path("")); err == nil && tt.want != "too deep" {
				paths = append(paths, l.path(""))
			}
			for _, path := range paths {
				totals, lines := dump(t, Dump{}, path)
				if tt.want == "" && len(lines) > 0 || tt.want != "" && (len(lines) != 1 || !has(lines, tt.want)) || totals.Gaps != tt.gaps {
					t.Errorf("%s: %+v %q", path, totals, lines)
				}
			}
		})
	}
}

func TestWhatIsMissingFromALogOfKafka(t *testing.T) {
	const last = "00000000000000000038"
	for want, change := range map[string]func(dir string) (examined string, err error){
		"the index of aborted transactions is missing": func(dir string) (string, error) {
			return dir, os.Remove(filepath.Join(dir, last+".txnindex"))
		},
		"snapshots have offset 49": func(dir string) (string, error) {
			for _, suffix := range suffixes {
				if err := os.Remove(filepath.Join(dir, last+suffix)); err != nil {
					return "", err
				}
			}
			return dir, nil
		},
		"was not compared with its segment": func(dir string) (string, error) {
			return filepath.Join(dir, last+".index"), os.Remove(filepath.Join(dir, last+".log"))
		},
		"zeros in the place of an entry": func(dir string) (string, error) {
			entries, err := os.ReadFile(filepath.Join(dir, last+".index"))
			if err == nil {
				write(t, filepath.Join(dir, last+".index"), slices.Concat(entries[:8], make([]byte, 8), entries[16:]))
			}
			return dir, err
		},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(kafkaPartition)); err != nil {
			t.Fatal(err)
		}
		path, err := change(dir)
		if err != nil {
			t.Fatal(err)
		}
		if _, lines := dump(t, Dump{}, path); len(lines) != 1 || !has(lines, want) {
			t.Errorf("want %q, got %q", want, lines)
		}
	}
}

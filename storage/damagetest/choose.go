package damagetest

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// SettleTime is the age from which a running broker must check a record before it sends it.
const SettleTime = 3 * time.Second

// Target is a log directory that a test wants to damage.
type Target struct {
	FS  vfs.FS
	Dir string
	// Older has the versions that may be put back.
	Older []Version
	// Settled is a version that is older than SettleTime. Only bytes that have not changed since then are damaged. It is nil if
	// the broker is stopped.
	Settled Version
	// Led has the directories of the partitions that the broker leads, such as "orders-0".
	Led []string
}

// attempts limits the random choices that would change nothing.
const attempts = 2000

// Choose returns a random damage for each target. A single target can get any damage. Several targets get theirs in segments of one
// partition, at offsets that do not overlap. Each of them then needs a settled version, so that the others have the records too.
func Choose(rnd *rand.Rand, targets ...Target) ([]Damage, error) {
	var choosers []*chooser
	for _, t := range targets {
		c, err := t.newChooser(rnd)
		if err != nil {
			return nil, err
		}
		choosers = append(choosers, c)
	}
	for range attempts {
		if len(choosers) > 1 {
			if all := inOnePartition(choosers); len(all) == len(choosers) {
				return all, nil
			}
		} else if d := choosers[0].anyDamage(); d.apply != nil {
			return []Damage{d}, nil
		}
	}
	return nil, errors.New("there is nothing to damage")
}

// inOnePartition leaves out the damages that would overlap.
func inOnePartition(choosers []*chooser) (all []Damage) {
	partition := path.Dir(choosers[0].fileOf(segments))
	for _, c := range choosers {
		d := c.inSegmentOf(partition)
		if d.from == d.to {
			continue
		}
		d.from, d.to = c.withHoles(partition, d.from, d.to)
		if !slices.ContainsFunc(all, d.overlaps) {
			all = append(all, d)
		}
	}
	return all
}

// withHoles widens a range of damaged offsets up to the intact batches on both sides. Compaction may have emptied the added offsets,
// but the damaged replica can no longer prove that.
func (c *chooser) withHoles(partition string, from, to int64) (int64, int64) {
	previousEnd := int64(0)
	for _, name := range c.now.names(partition) {
		if kindOf(name) != segments {
			continue
		}
		for _, b := range split(c.now[name].content) {
			if b.BaseOffset() >= to {
				return previousEnd, b.BaseOffset()
			}
			if b.NextOffset() <= from {
				previousEnd = b.NextOffset()
			}
		}
	}
	return previousEnd, to
}

// chooser makes the choices for one damage. Its methods return the zero Damage if their choice would change nothing.
type chooser struct {
	Target
	rnd   *rand.Rand
	now   Version
	files map[fileKind][]string // sorted, and without the files that have no byte to damage
}

// fileKind is the extension of a file in a partition's directory, or one of the constants.
type fileKind string

const (
	segments       fileKind = ".log"
	epochs         fileKind = "leader-epoch-checkpoint"
	otherOfLog     fileKind = "other files of a log"
	ofLogDirectory fileKind = "files of the log directory"
)

// segmentsPercent is how many of 100 chosen files are segments.
const segmentsPercent = 45

// smallKinds lists the other kinds. Those that are there twice are hit twice as often.
var smallKinds = []fileKind{".index", ".timeindex", ".txnindex", ".snapshot", epochs, epochs, otherOfLog, ofLogDirectory, ofLogDirectory}

func kindOf(name string) fileKind {
	extension := fileKind(path.Ext(name))
	switch {
	case path.Dir(name) == ".":
		return ofLogDirectory
	case fileKind(path.Base(name)) == epochs:
		return epochs
	case extension == segments || slices.Contains(smallKinds, extension):
		return extension
	}
	return otherOfLog
}

func (t Target) newChooser(rnd *rand.Rand) (*chooser, error) {
	now, err := Copy(t.FS, t.Dir)
	if err != nil {
		return nil, err
	}
	c := &chooser{Target: t, rnd: rnd, now: now, files: map[fileKind][]string{}}
	for _, name := range now.names(".") {
		if len(c.exposed(name)) > 0 {
			c.files[kindOf(name)] = append(c.files[kindOf(name)], name)
		}
	}
	return c, nil
}

// exposed returns the beginning of a file, as far as it may be damaged.
func (c *chooser) exposed(name string) []byte {
	// Spare these two files if one is damaged already. With both damaged, nothing might show whose disk this is, and the broker would
	// refuse to start.
	if (name == metaName || name == metaCopyName) && c.metaIsDamaged() {
		return nil
	}
	content := c.now[name].content
	if c.Settled == nil {
		return content
	}
	settled := c.Settled[name].content
	same := 0
	for same < min(len(content), len(settled)) && content[same] == settled[same] {
		same++
	}
	return content[:same]
}

const (
	metaName     = "meta.properties"
	metaCopyName = "gracchus-meta-copy" // has the text of meta.properties, and then a checksum that is encoded as white space
)

// metaIsDamaged reports whether meta.properties or its copy waits for the repair at the next start.
func (c *chooser) metaIsDamaged() bool {
	copied, hasCopy := c.now[metaCopyName]
	checksum, isSame := bytes.CutPrefix(copied.content, c.now[metaName].content)
	return hasCopy && (!isSame || len(bytes.Trim(checksum, " \t\n")) > 0)
}

// pick returns the zero value if there are no choices.
func pick[T any](rnd *rand.Rand, choices ...T) (none T) {
	if len(choices) == 0 {
		return none
	}
	return choices[rnd.IntN(len(choices))]
}

func (c *chooser) anyDamage() Damage {
	switch n := c.rnd.IntN(22); {
	case n < 7:
		return c.flipBit(c.anyFile())
	case n < 10:
		return c.zeroSector(c.anyFile())
	case n < 16: // chosen often, because it fails for the many files that have no other version
		return c.olderFile(c.anyFile())
	case n < 18:
		return c.olderDirectory(path.Dir(c.fileOf(segments)))
	}
	return c.olderDirectory(".")
}

func (c *chooser) anyFile() string {
	if c.rnd.IntN(100) < segmentsPercent {
		return c.fileOf(segments)
	}
	return c.fileOf(pick(c.rnd, smallKinds...))
}

// fileOf returns a file of a kind, or "". It chooses the partition first, so that long logs do not get all the damage.
func (c *chooser) fileOf(kind fileKind) string {
	var dirs, led []string
	for _, name := range c.files[kind] {
		dirs = append(dirs, path.Dir(name))
	}
	dirs = slices.Compact(dirs)
	for _, dir := range dirs {
		if slices.Contains(c.Led, dir) {
			led = append(led, dir)
		}
	}
	if len(led) > 0 && c.rnd.IntN(2) == 0 {
		dirs = led
	}
	return c.fileIn(pick(c.rnd, dirs...), kind)
}

func (c *chooser) fileIn(dir string, kind fileKind) string {
	names := slices.DeleteFunc(slices.Clone(c.files[kind]), func(name string) bool { return path.Dir(name) != dir })
	if len(names) > 0 && kind != ofLogDirectory && c.rnd.IntN(3) == 0 {
		return names[len(names)-1]
	}
	return pick(c.rnd, names...)
}

func (c *chooser) inSegmentOf(partition string) Damage {
	name := c.fileIn(partition, segments)
	if c.rnd.IntN(3) == 0 {
		return c.zeroSector(name)
	}
	return c.flipBit(name)
}

func (c *chooser) flipBit(name string) Damage {
	content := c.exposed(name)
	if len(content) == 0 {
		return Damage{}
	}
	b := chooseBit(c.rnd, kindOf(name), content)
	flipped := content[b.position] ^ 1<<b.number
	what := fmt.Sprintf("bit %d of byte %d of %d is flipped (%s)", b.number, b.position, len(c.now[name].content), b.field)
	return c.change(name, what, b.position, []byte{flipped})
}

func (c *chooser) zeroSector(name string) Damage {
	content := c.exposed(name)
	used := len(bytes.TrimRight(content, "\x00"))
	if used == 0 {
		return Damage{}
	}
	size := pick(c.rnd, 512, 512, 4096)
	from := pick(c.rnd, c.rnd.IntN(used), c.rnd.IntN(used), used-1) / size * size
	zeros := make([]byte, min(size, len(content)-from))
	if bytes.HasPrefix(content[from:], zeros) {
		return Damage{}
	}
	return c.change(name, fmt.Sprintf("%d bytes from byte %d of %d are zeroed", len(zeros), from, len(c.now[name].content)), from, zeros)
}

func (c *chooser) change(name, what string, position int, data []byte) Damage {
	d := Damage{Path: name, what: what, apply: func() error { return c.overwrite(name, position, data, keepSize) }}
	if kindOf(name) == segments {
		d.from, d.to = offsetsAt(c.now[name].content, position, position+len(data))
		d.Raise = raiseOfLastEpoch(c.now[name].content, position, data)
	}
	return d
}

// raiseOfLastEpoch returns nil unless data at a position gives the last batch of a segment a later leader epoch.
func raiseOfLastEpoch(segment []byte, position int, data []byte) *EpochRaise {
	changed := slices.Clone(segment)
	copy(changed[position:], data)
	before, after := split(segment), split(changed)
	last := len(before) - 1
	if last < 0 || len(after) != len(before) || after[last].LeaderEpoch() <= before[last].LeaderEpoch() {
		return nil
	}
	return &EpochRaise{Offset: before[last].BaseOffset(), From: before[last].LeaderEpoch(), To: after[last].LeaderEpoch()}
}

func (c *chooser) olderFile(name string) Damage {
	content := c.now[name].content
	older, existed := pick(c.rnd, c.Older...)[name]
	hasNewBytes := len(c.exposed(name)) < len(content)
	if !existed || hasNewBytes || bytes.Equal(older.content, content) {
		return Damage{}
	}
	return Damage{
		Path:  name,
		what:  fmt.Sprintf("an older version with %d bytes replaces %d bytes", len(older.content), len(content)),
		apply: func() error { return c.overwrite(name, 0, older.content, len(older.content)) },
	}
}

func (c *chooser) olderDirectory(dir string) Damage {
	if c.Settled != nil || len(c.Older) == 0 {
		return Damage{}
	}
	number := c.rnd.IntN(len(c.Older))
	older := c.Older[number]
	differs := func(name string) bool { return !bytes.Equal(older[name].content, c.now[name].content) }
	if len(older.names(dir)) == 0 || !slices.ContainsFunc(c.now.names(dir), differs) {
		return Damage{}
	}
	return Damage{
		Path:        dir,
		IsDirectory: true,
		what:        fmt.Sprintf("the directory is set back to version %d", number+1),
		apply:       func() error { return older.putBack(c.FS, c.Dir, dir) },
	}
}

package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"sync"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// generationFile has a random id of its log directory, the directory's generation, and a trailer.
const generationFile = "gracchus-generation"

// Generations shows at a start that a log directory was set back. A "generation" is a number that rises while the broker uses the
// directory. It is first written there, and then stored in ZooKeeper. So no crash, and no run of a broker without this file, can
// leave the directory with the lower number. Only one goroutine at a time may use Generations.
type Generations struct {
	dirs   Directories
	doubts *Doubts
	stored map[string]int64 // by the ids of the directories
}

type generation struct {
	isSetBack bool // it does not change after the start

	mu     sync.Mutex // held while the file is written; guards the fields below
	id     string
	number int64
	// highWatermarks is the serial (a version number) that the checkpoint file of high watermarks had at the last write. While that
	// serial stays the same, the file shows no newly committed record.
	highWatermarks uint32
}

// MayExist reports whether some directory may have a generation. Otherwise none can be compared.
func (g *Generations) MayExist() bool {
	for d := range g.dirs.online() {
		if _, err := d.fs.Stat(d.join(generationFile)); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	return g.dirs.anyOffline()
}

// Expect takes the last result of Advance that ZooKeeper has. Call it before Load.
func (g *Generations) Expect(stored map[string]int64) { g.stored = stored }

// load reads the files, and finds the directories that were set back.
func (g *Generations) load() {
	for d := range g.dirs.online() {
		own := &d.generation
		if err := d.readGeneration(); err != nil {
			d.fail(err)
			continue
		}
		if own.number < g.stored[own.id] {
			own.number = g.stored[own.id]
			own.isSetBack = true
			d.noteDamage(setBackDamage(d.path, "the log directory was set back: the broker has used a later state of it"))
		}
	}
}

// readGeneration reads the file. If it is missing or damaged, the directory gets a new id, of which ZooKeeper knows nothing.
func (d *directory) readGeneration() error {
	const maxBytes = 1 << 20
	d.generation.id = rand.Text()
	data, err := vfs.ReadFile(d.fs, d.join(generationFile), maxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	id, number, damage := parseGeneration(data)
	if damage != nil {
		d.noteRepairedFile(generationFile, damage, "The file is written anew.")
		return nil
	}
	d.generation.id = id
	d.generation.number = number
	return nil
}

func parseGeneration(data []byte) (id string, number int64, err error) {
	if !hasTrailer(data) {
		return "", 0, errors.New("it has no checksum")
	}
	text, err := cutTrailer(data, nil)
	if err == nil {
		_, err = fmt.Sscanf(string(text), "%s %d", &id, &number)
	}
	return id, number, err
}

// Advance gives the directories their next generation, and returns all generations for ZooKeeper. With skipsIdle, it leaves out a
// directory that has committed no record since the last call. It also leaves out one that is full, or has not written when ctx ends.
// Call it between Load and Stop.
func (g *Generations) Advance(ctx context.Context, skipsIdle bool) map[string]int64 {
	type written struct {
		id     string
		number int64
		ok     bool
	}
	results := make(chan written, len(g.dirs))
	pending := 0
	for d := range g.dirs.online() {
		if !d.generation.mu.TryLock() { // the last write hangs
			continue
		}
		pending++
		d.running.Go(func() {
			ok := g.advance(d, skipsIdle)
			result := written{d.generation.id, d.generation.number, ok}
			d.generation.mu.Unlock()
			results <- result
		})
	}
	next := g.stillUsed()
	for ; pending > 0 && ctx.Err() == nil; pending-- {
		select {
		case <-ctx.Done():
		case r := <-results:
			if r.ok {
				next[r.id] = r.number
			}
		}
	}
	g.stored = next
	return next
}

// stillUsed returns the stored generations without those of replaced disks. Any id may belong to a directory that is offline.
func (g *Generations) stillUsed() map[string]int64 {
	used := map[string]int64{}
	if g.dirs.anyOffline() {
		maps.Copy(used, g.stored)
	}
	for _, d := range g.dirs {
		if number, isStored := g.stored[d.generation.id]; isStored {
			used[d.generation.id] = number
		}
	}
	return used
}

// advance writes the next generation of a directory, and reports whether it has. The caller holds the generation's mu.
func (g *Generations) advance(d *directory, skipsIdle bool) bool {
	own := &d.generation
	serial := d.checkpoints.serialOf(highWatermarks)
	if skipsIdle && serial == own.highWatermarks {
		return false
	}
	var err error
	if own.isSetBack { // the old generation is the only evidence until the doubts are durable
		err = g.doubts.save(d)
	}
	if err == nil {
		own.number++
		err = vfs.WriteFileAtomic(d.fs, d.join(generationFile), appendTrailer(fmt.Appendf(nil, "%s %d", own.id, own.number)))
	}
	if err != nil {
		d.failUnlessFull(err)
		return false
	}
	own.highWatermarks = serial
	return true
}

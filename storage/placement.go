package storage

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/protocol"
)

// maxPreferred is how many partitions can have a preferred directory. It bounds the memory, because AlterReplicaLogDirs
// requests can name any number of partitions that will never exist.
const maxPreferred = 100_000

// Placement chooses the log directory for a new partition. It also remembers what is known about
// partitions that have no log yet. Any goroutine may call its methods.
type Placement struct {
	dirs  Directories
	table *logTable

	reserving sync.Mutex // held from the choice of a directory until the partition is counted there

	mu        sync.Mutex                         // guards the two maps
	preferred map[protocol.TopicPartition]string // see PreferDir
	// missing has the partitions that were in the checkpoint of high watermarks when the broker started, but whose directory
	// was gone. A power failure can remove a directory that was never synced, with all its records. The value is the
	// partition's high watermark, which shows whether records are lost.
	missing map[protocol.TopicPartition]int64

	creationsPending atomic.Bool // some partitions could not be created because a disk was full
	onSpaceAvailable subscribers[func()]
}

// PreferDir makes the log directory path the first choice for a partition that is not here yet. The preference is
// forgotten when the partition is created or deleted, and when the broker stops.
func (p *Placement) PreferDir(tp protocol.TopicPartition, path string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table.get(tp) == nil && len(p.preferred) < maxPreferred {
		p.preferred[tp] = path
	}
}

func (p *Placement) forgetPreference(tp protocol.TopicPartition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.preferred, tp)
}

// reserve returns the best directory that has not been tried, or nil. It raises that directory's partitionCount
// at once. Otherwise partitions that are created at the same time would all choose the same directory.
func (p *Placement) reserve(tp protocol.TopicPartition, tried []*directory) *directory {
	p.reserving.Lock()
	defer p.reserving.Unlock()
	for _, d := range p.candidates(tp) {
		if !slices.Contains(tried, d) {
			d.partitionCount.Add(1)
			return d
		}
	}
	return nil
}

// candidates returns the online directories, the best one for a new partition first. The order is:
//
//  1. The preferred directory, if there is one.
//  2. The directories that can be written, those with the fewest partitions first.
//  3. The directories that are full or hang. (Kafka compares only the number of partitions.)
func (p *Placement) candidates(tp protocol.TopicPartition) []*directory {
	p.mu.Lock()
	preferred := p.preferred[tp]
	p.mu.Unlock()
	online := slices.Collect(p.dirs.online())
	// Read the values once, because they must not change during the sort.
	counts := map[*directory]int32{}
	unwritable := map[*directory]bool{}
	for _, d := range online {
		counts[d] = d.partitionCount.Load()
		unwritable[d] = d.space.full.Load() || d.Hangs()
	}
	slices.SortStableFunc(online, func(a, b *directory) int {
		return cmp.Or(
			boolCompare(a.path != preferred, b.path != preferred),
			boolCompare(unwritable[a], unwritable[b]),
			cmp.Compare(counts[a], counts[b]),
		)
	})
	return online
}

func (p *Placement) setMissing(missing map[protocol.TopicPartition]int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.missing = missing
}

// lostHighWatermark returns the high watermark of a partition whose directory is missing. It returns 0 for other partitions.
func (p *Placement) lostHighWatermark(tp protocol.TopicPartition) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.missing[tp]
}

func (p *Placement) forgetLostLog(tp protocol.TopicPartition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.missing, tp)
}

// OnSpaceAvailable calls f when a log directory is no longer full and some partitions could not
// be created for lack of space. Call OnSpaceAvailable before Store.Start. f must not block.
func (p *Placement) OnSpaceAvailable(f func()) { p.onSpaceAvailable.add(f) }

// retryCreations calls the functions that were given to OnSpaceAvailable. It does nothing unless a creation has failed for
// lack of space since the last retry.
func (p *Placement) retryCreations() {
	if !p.creationsPending.Swap(false) {
		return
	}
	for _, f := range p.onSpaceAvailable.all() {
		f()
	}
}

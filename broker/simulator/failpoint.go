package simulator

import (
	"fmt"
	"io/fs"
	"path"
	"runtime"
	"sync"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Failpoint causes a fault before the nth step. A step is a write to a log of the watched partitions on any live broker, or a sync of
// such a log if Arm gets syncs. It does nothing before Arm, and causes only one fault.
type Failpoint struct {
	mu      sync.Mutex
	watched map[string]bool // directories of partitions
	syncs   bool            // the steps are syncs, not writes
	fault   func()
	left    int // the steps that remain before the fault
	armed   bool
	steps   []string      // the steps so far
	Caused  chan struct{} // closed after the fault
}

// Arm sets the number of steps before the fault.
func (f *Failpoint) Arm(watched []protocol.TopicPartition, steps int, syncs bool, fault func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watched = map[string]bool{}
	for _, p := range watched {
		f.watched[p.String()] = true
	}
	f.left = steps
	f.syncs = syncs
	f.fault = fault
	f.steps = nil
	f.Caused = make(chan struct{})
	f.armed = true
}

// step is called before each step. It causes the fault with mu held, so that nothing else becomes
// durable before the fault.
func (f *Failpoint) step(p *process, name string, sync bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	partition := path.Base(path.Dir(name))
	if !f.armed || sync != f.syncs || path.Ext(name) != ".log" || !f.watched[partition] || p.net.Dead() {
		return
	}
	if f.left > 0 {
		f.left--
		f.steps = append(f.steps, fmt.Sprintf("%s at broker %d", partition, p.node.ID))
		return
	}
	f.trigger()
}

// TriggerNow causes the fault now, unless it has happened. It returns the number of steps before the fault.
func (f *Failpoint) TriggerNow() (steps int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.armed {
		f.trigger()
	}
	return len(f.steps)
}

func (f *Failpoint) trigger() {
	// Give goroutines that do not wait for this step time to continue. Do not wait for a clock,
	// because other goroutines may wait for locks of the caller.
	for range 5_000 {
		runtime.Gosched()
	}
	f.armed = false
	f.fault()
	close(f.Caused)
}

// Last describes the last step before the fault.
func (f *Failpoint) Last() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.steps) == 0 {
		return "nothing"
	}
	return f.steps[len(f.steps)-1]
}

// failpointDisk is a broker's disk with a failpoint.
type failpointDisk struct {
	vfs.FS
	process *process
}

func (d failpointDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || path.Ext(name) != ".log" {
		return f, err
	}
	return failpointFile{f, d.process}, nil
}

type failpointFile struct {
	vfs.File
	process *process
}

func (f failpointFile) WriteAt(b []byte, at int64) (int, error) {
	f.process.cluster.Failpoint.step(f.process, f.Name(), false)
	return f.File.WriteAt(b, at)
}

func (f failpointFile) Sync() error {
	f.process.cluster.Failpoint.step(f.process, f.Name(), true)
	return f.File.Sync()
}

package main

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// floorRoutes is a partition with routes. It does what no broker can avoid if it keeps the original
// and each copy in a log. It checks the checksum of a batch and writes the batch. It computes one new
// checksum, because copies have another header, and writes the batch for each target. Consumers get
// the copies by sendfile. It looks at no record, and stores no state.
type floorRoutes struct {
	topic   string // of the originals
	in      *floorTarget
	targets map[string]*floorTarget
}

// floorTarget is a partition that is empty at first. The producer's thread sends new batches to the
// consumer that waits.
type floorTarget struct {
	mu        sync.Mutex
	log       floorLog
	size      int64
	allocated int64
	waits     *floorWait
}

// newFloorRoutes keeps its files in a folder. The first topic has the originals.
func newFloorRoutes(folder string, topics []string) (*floorRoutes, error) {
	r := &floorRoutes{topic: topics[0], targets: map[string]*floorTarget{}}
	for _, topic := range topics {
		t, err := newFloorTarget(folder)
		if err != nil {
			return nil, err
		}
		if topic == r.topic {
			r.in = t
		} else {
			r.targets[topic] = t
		}
	}
	return r, nil
}

func newFloorTarget(folder string) (*floorTarget, error) {
	file, err := unnamedFile(folder)
	return &floorTarget{log: floorLog{files: []*os.File{file}}}, err
}

// unnamedFile returns a new file that is gone when it is closed.
func unnamedFile(folder string) (*os.File, error) {
	file, err := os.CreateTemp(folder, "floor")
	if err != nil {
		return nil, err
	}
	return file, os.Remove(file.Name())
}

func (r *floorRoutes) close() {
	r.in.log.close()
	for _, t := range r.targets {
		t.log.close()
	}
}

func (r *floorRoutes) end() int64 {
	r.in.mu.Lock()
	defer r.in.mu.Unlock()
	return r.in.log.end()
}

func (r *floorRoutes) produce(_ int32, batch []byte) (int64, error) {
	if err := checkFloorBatch(batch); err != nil {
		return 0, err
	}
	base, err := r.in.append(batch)
	binary.BigEndian.PutUint32(batch[upToCRC:], crc32.Checksum(batch[upToAttributes:], castagnoli))
	for _, t := range r.targets {
		_, failed := t.append(batch)
		err = errors.Join(err, failed)
	}
	return base, err
}

func (r *floorRoutes) fetch(to floorRequest, req *kmsg.FetchRequest) error {
	t := r.targets[req.Topics[0].Topic]
	if t == nil {
		return errors.New("a fetch of a topic that is no target")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if req.Topics[0].Partitions[0].FetchOffset >= t.log.end() {
		t.waits = &floorWait{to, req}
		return nil
	}
	return t.log.fetch(to, req)
}

func (t *floorTarget) append(batch []byte) (base int64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	file := int(t.log.files[0].Fd())
	if len(batch) >= floorLargeFrame && t.size+int64(len(batch)) > t.allocated {
		t.allocated = t.size + floorAhead
		allocateAhead(file, t.size, floorAhead)
	}
	base = t.log.end()
	binary.BigEndian.PutUint64(batch, uint64(base))
	if err := writeAt(file, batch, t.size); err != nil {
		return 0, err
	}
	last := base + int64(binary.BigEndian.Uint32(batch[upToLastDelta-4:]))
	t.log.batches = append(t.log.batches, floorBatch{last: last, at: t.size, size: len(batch)})
	t.size += int64(len(batch))
	if w := t.waits; w != nil {
		t.waits = nil
		if err := t.log.fetch(w.floorRequest, w.fetch); !gone(err) {
			return base, err
		}
	}
	return base, nil
}

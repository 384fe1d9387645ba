package floor

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// floorRelay is a partition that is empty at first. The producer's thread checksums each batch,
// writes it to a file, and sends it to the waiting consumer. Then it answers the producer. So
// no thread of the floor has to wake another one.
type floorRelay struct {
	file *os.File

	mu      sync.Mutex
	batches []floorBatch
	waits   *floorWait // the fetch that waits for new records
}

type floorWait struct {
	floorRequest
	fetch *kmsg.FetchRequest
}

func newFloorRelay() (*floorRelay, error) {
	file, err := os.CreateTemp("", "floor")
	if err != nil {
		return nil, err
	}
	return &floorRelay{file: file}, os.Remove(file.Name())
}

func (p *floorRelay) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.file.Close()
}

func (p *floorRelay) end() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next()
}

func (p *floorRelay) next() int64 {
	if len(p.batches) == 0 {
		return 0
	}
	return p.batches[len(p.batches)-1].last + 1
}

func checkFloorBatch(batch []byte) error {
	if len(batch) < wire.UpToLastDelta {
		return errors.New("a batch has no header")
	}
	if crc32.Checksum(batch[wire.UpToAttributes:], wire.Castagnoli) != binary.BigEndian.Uint32(batch[wire.UpToCRC:]) {
		return errors.New("the checksum of a batch is wrong")
	}
	return nil
}

func (p *floorRelay) produce(batch []byte) (base int64, err error) {
	if err := checkFloorBatch(batch); err != nil {
		return 0, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	base = p.next()
	binary.BigEndian.PutUint64(batch, uint64(base))
	b := floorBatch{last: base + int64(binary.BigEndian.Uint32(batch[wire.UpToLastDelta-4:])), size: len(batch)}
	if n := len(p.batches); n > 0 {
		b.at = p.batches[n-1].at + int64(p.batches[n-1].size)
	}
	if err := writeAt(int(p.file.Fd()), batch, b.at); err != nil {
		return 0, err
	}
	p.batches = append(p.batches, b)
	w := p.waits
	if w == nil || w.fetch.Topics[0].Partitions[0].FetchOffset > b.last {
		return base, nil
	}
	p.waits = nil
	if err := rawsocket.Send(w.socket, append(w.beforeRecords(w.fetch, b.last+1, len(batch)), batch...), 0); !gone(err) {
		return base, err
	}
	return base, nil
}

// fetch sends the available records. If there are none, produce sends the next ones.
func (p *floorRelay) fetch(r floorRequest, req *kmsg.FetchRequest) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	offset := req.Topics[0].Partitions[0].FetchOffset
	if offset >= p.next() {
		p.waits = &floorWait{r, req}
		return nil
	}
	first, _ := slices.BinarySearchFunc(p.batches, offset, floorBatch.from)
	last := p.batches[len(p.batches)-1]
	records := make([]byte, last.at+int64(last.size)-p.batches[first].at)
	if _, err := p.file.ReadAt(records, p.batches[first].at); err != nil {
		return err
	}
	return rawsocket.Send(r.socket, append(r.beforeRecords(req, last.last+1, len(records)), records...), 0)
}

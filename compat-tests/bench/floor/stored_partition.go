package floor

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// floorLog is a partition whose segments were written by a broker. A real consumer reads them.
// floorLog knows the position of each batch, so a fetch is one read, one small send, and one
// sendfile.
type floorLog struct {
	files   []*os.File
	batches []floorBatch // sorted by offset
}

type floorBatch struct {
	last int64 // last offset
	file int
	at   int64
	size int
}

// from compares a batch with an offset, to search for the first batch that ends at or after the
// offset.
func (b floorBatch) from(offset int64) int {
	if b.last < offset {
		return -1
	}
	return 1
}

// openFloorLog reads the positions of the batches in a partition's folder.
func openFloorLog(folder string) (*floorLog, error) {
	segments, err := filepath.Glob(filepath.Join(folder, "*.log"))
	if err != nil || len(segments) == 0 {
		return nil, errors.Join(err, fmt.Errorf("there are no segments in %s", folder))
	}
	slices.Sort(segments)
	l := &floorLog{}
	for i, name := range segments {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		l.files = append(l.files, file)
		header := make([]byte, wire.UpToLastDelta)
		for at := int64(0); ; {
			if _, err := file.ReadAt(header, at); err == io.EOF {
				break
			} else if err != nil {
				return nil, err
			}
			size := wire.UpToLength + 4 + int(binary.BigEndian.Uint32(header[wire.UpToLength:]))
			if size <= wire.UpToLastDelta { // the rest of the file is preallocated
				break
			}
			last := int64(binary.BigEndian.Uint64(header)) + int64(binary.BigEndian.Uint32(header[23:]))
			l.batches = append(l.batches, floorBatch{last, i, at, size})
			at += int64(size)
		}
	}
	return l, nil
}

func (l *floorLog) close() {
	for _, f := range l.files {
		f.Close()
	}
}

// from returns batches of one file, beginning with the batch that contains the offset. It
// returns at least one batch, and no more than limit allows. At the end of the log it returns
// none.
func (l *floorLog) from(offset int64, limit int) (file *os.File, at int64, n int) {
	first, _ := slices.BinarySearchFunc(l.batches, offset, floorBatch.from)
	for i := first; i < len(l.batches) && l.batches[i].file == l.batches[first].file; i++ {
		if i > first && n+l.batches[i].size > limit {
			break
		}
		n += l.batches[i].size
	}
	if n == 0 {
		return nil, 0, 0
	}
	b := l.batches[first]
	return l.files[b.file], b.at, n
}

func (l *floorLog) end() int64 {
	if len(l.batches) == 0 {
		return 0
	}
	return l.batches[len(l.batches)-1].last + 1
}

// fetch sends records. At the end of the log it sends nothing, because the client has all
// records that it needs.
func (l *floorLog) fetch(r floorRequest, req *kmsg.FetchRequest) error {
	want := req.Topics[0].Partitions[0]
	file, at, n := l.from(want.FetchOffset, int(want.PartitionMaxBytes))
	if n == 0 {
		return nil
	}
	if err := rawsocket.Send(r.socket, r.beforeRecords(req, l.end(), n), unix.MSG_MORE); err != nil {
		return err
	}
	return sendFile(r.socket, int(file.Fd()), at, n)
}

func (l *floorLog) produce([]byte) (int64, error) {
	return 0, errors.New("segments of a broker are only read")
}

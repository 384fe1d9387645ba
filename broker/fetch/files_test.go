package fetch

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// Responses that clients do not read must not keep more files open than logs may have.
func TestResponsesHoldOnlySpareFiles(t *testing.T) {
	const partitions, shared = 20, 5
	mem := vfstest.NewMem()
	files := commitlog.NewSharedFileCache(commitlog.FileBudget{MaxFiles: shared, Shared: shared})
	c := newCluster(map[string]int{"t": partitions})
	for i, p := range c.partitions["t"] {
		log, err := commitlog.Open(commitlog.Options{
			FS: mem, Dir: fmt.Sprint("/t-", i), Files: files,
			Config: &config.Topic{SegmentBytes: 1 << 20, SegmentMS: math.MaxInt64, SegmentIndexBytes: 1 << 10},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Abandon()
		b := record.NewBuilder()
		b.Append(1, nil, []byte("a record"))
		batch, err := b.Build()
		if err == nil {
			_, err = log.AppendAsLeader(batch, 0, record.Client)
		}
		if err != nil {
			t.Fatal(err)
		}
		p.log, p.hw, p.lso = log, 1, 1
	}
	resp := fetch(c.manager(t, 0), t.Context(), request(0, -1, all("t", partitions, 0)...))
	defer resp.Release()
	held, complete := 0, 0
	for _, r := range resp.Results {
		if r.Range.File != nil {
			held++
		}
		if data, err := r.Range.AppendTo(r.Loaded); err == nil && r.Err == nil && bytes.Contains(data, []byte("a record")) {
			complete++
		}
	}
	if held != shared || complete != partitions {
		t.Errorf("the response holds %d files and has the records of %d partitions, want %d and %d", held, complete, shared, partitions)
	}
}

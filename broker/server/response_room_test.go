package server

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// recordsRoute responds with the ranges that fit the room.
func recordsRoute(ranges func(room int) []Range) Route {
	return Route{Key: protocol.Fetch, Max: 4, Records: true, Handle: func(_ context.Context, r *Request) error {
		p := r.NewResponse()
		for _, part := range ranges(int(r.ResponseRoom(50 << 20))) {
			if err := p.AppendRange(part); err != nil {
				return err
			}
		}
		r.Send(p)
		return nil
	}}
}

// However many consumers are slow, they stay within the memory and the files, and no fetch waits. Those that have
// stopped are closed, and responses are large again.
func TestResponsesShrink(t *testing.T) {
	const limit, files, consumers, batch = 16 << 20, 256, 600, sendfileThreshold
	records := make([]byte, limit)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if err := log.Truncate(batch); err != nil {
		t.Fatal(err)
	}
	// A response has at least one batch, which is in a file.
	first := Range{File: diskFile{log}, Len: batch - 1}
	kinds := map[string]func(room int) []Range{
		"client_fetch_responses": func(room int) []Range {
			if room < 2*batch {
				return []Range{first}
			}
			return []Range{{File: bytes.NewReader(records), Len: room}}
		},
		"client_fetch_files": func(room int) (parts []Range) {
			for range min(max(room/batch, 1), manyFiles) {
				parts = append(parts, Range{File: diskFile{log}, Len: batch})
			}
			return parts
		},
	}
	for name, ranges := range kinds {
		synctest.Test(t, func(t *testing.T) {
			h := start(t, "pipe", Config{FetchResponseBytes: limit, FetchResponseFiles: files}, Listener{}, recordsRoute(ranges))
			fetch := func() int {
				c := h.dial()
				write(t, c, frame(protocol.Fetch, 4, 1, ""))
				_, body := read(t, c)
				synctest.Wait()
				return len(body)
			}
			quiet, begin := fetch(), time.Now()
			for range consumers {
				write(t, h.dial(), frame(protocol.Fetch, 4, 1, ""))
				synctest.Wait()
			}
			if size := fetch(); size == 0 || size >= quiet || time.Since(begin) > 0 {
				t.Errorf("%s: a new consumer got %d bytes after %v, want fewer than %d at once", name, size, time.Since(begin), quiet)
			}
			if u := h.usage(name); u.Used > u.Limit || u.Used < u.Limit/2 || u.Full == 0 {
				t.Errorf("the usage is %+v, want a full budget within its limit", u)
			}
			time.Sleep(abandonedAfter + 2*sweepEvery)
			if size := fetch(); size != quiet {
				t.Errorf("%s: a response has %d bytes at the end, want %d again", name, size, quiet)
			}
		})
	}
}

// The smallest broker has 8 MiB for responses. One consumer that pauses does not fill them.
func TestSmallBudgetIsNotFullWhileMostIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{FetchResponseBytes: 8 << 20}, Listener{}, recordsRoute(func(room int) []Range {
			return []Range{{File: bytes.NewReader(make([]byte, room)), Len: room}}
		}))
		paused, other := h.dial(), h.dial()
		write(t, paused, frame(protocol.Fetch, 4, 1, ""))
		synctest.Wait()
		write(t, other, frame(protocol.Fetch, 4, 1, ""))
		read(t, other)
		if u := h.usage("client_fetch_responses"); u.Full != 0 {
			t.Errorf("the usage is %+v, want no shortage", u)
		}
		time.Sleep(abandonedAfter + 2*sweepEvery)
		read(t, paused)
	})
}

// coldDisk is a file whose reads take a while.
type coldDisk struct{ delay time.Duration }

func (d coldDisk) ReadAt(p []byte, _ int64) (int, error) {
	time.Sleep(d.delay)
	return len(p), nil
}

// As many reads wait for a cold disk at the same time as responses may be made.
func TestColdReadsAreParallel(t *testing.T) {
	const consumers, delay = 512, 10 * time.Millisecond
	for _, atOnce := range []int{32, 512} {
		synctest.Test(t, func(t *testing.T) {
			h := start(t, "pipe", Config{FetchesAtOnce: atOnce}, Listener{}, echoRoute(), recordsRoute(func(int) []Range {
				return []Range{{File: coldDisk{delay}, Len: 1000}}
			}))
			conns := make([]net.Conn, consumers)
			begin := time.Now()
			var readers sync.WaitGroup
			for i := range conns {
				conns[i] = h.dial()
				write(t, conns[i], frame(protocol.Metadata, 1, 1, "x")) // no consumer begins with a fetch
				expect(t, conns[i], 1, "x")
				write(t, conns[i], frame(protocol.Fetch, 4, 1, ""))
				readers.Go(func() { read(t, conns[i]) })
			}
			readers.Wait()
			if rounds := int(time.Since(begin) / delay); rounds != consumers/atOnce {
				t.Errorf("%d reads took %d rounds with %d at a time, want %d", consumers, rounds, atOnce, consumers/atOnce)
			}
			if u := h.usage("client_fetch_responses"); u.Full > 0 {
				t.Errorf("small responses count as a full budget: %+v", u)
			}
		})
	}
}

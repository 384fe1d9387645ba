package hostile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// With a limit for each address, a flood of connections from one address does not disturb other
// clients. Other addresses can still connect.
func TestFloodFromOneAddress(t *testing.T) {
	v := start(t, fmt.Sprintf("max.connections.per.ip=%d", addressLimit))
	v.while("flood from one address")
	v.expectGrowth(oneFrame)
	if n := v.lines("too many connections from this address"); n == 0 || n > 200 {
		t.Errorf("%d log lines about thousands of connections, want 1 to 200", n)
	}
}

const addressLimit = 50

func floodFromOneAddress(v *target) func() {
	return func() {
		var open []net.Conn
		for range 5000 {
			c := v.dialFrom(0)
			c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
			if _, err := ask(c, metadata()); err != nil {
				c.Close()
				continue
			}
			open = append(open, c)
		}
		if len(open) != addressLimit {
			v.t.Errorf("%d connections from one address are served, want %d", len(open), addressLimit)
		}
		c := v.dial() // from another address
		defer c.Close()
		if _, err := ask(c, metadata()); err != nil {
			v.t.Errorf("from another address: %v", err)
		}
	}
}

// The test opens as many connections as allowed, and many more that have to wait. This does not
// disturb the connected clients. When some of them leave, waiting ones are served.
func TestFloodOfConnections(t *testing.T) {
	v := start(t, fmt.Sprintf("max.connections=%d", allConnections))
	end := v.while("flood of connections")
	v.expectGrowth(oneFrame)
	late := v.dial() // stays in the kernel's queue
	late.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	if _, err := ask(late, metadata()); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a connection above the limit: error %v, want the deadline", err)
	}
	end()
	late.SetReadDeadline(time.Now().Add(patience))
	if _, err := receive(late); err != nil {
		t.Errorf("once the others are gone: %v", err)
	}
}

const allConnections = 200

func floodOfConnections(v *target) func() {
	return func() {
		var served, waiting []net.Conn
		for i := range 2 * allConnections {
			c := v.dialFrom(i)
			c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
			if _, err := ask(c, metadata()); err == nil {
				served = append(served, c)
				continue
			}
			waiting = append(waiting, c)
		}
		if n := len(served); n == 0 || n >= allConnections {
			v.t.Errorf("%d connections are served, want 1 to %d", n, allConnections-1)
		}
		for range 3 { // waiting clients may send data, too
			for _, c := range waiting {
				c.Write(metadata())
			}
			time.Sleep(200 * time.Millisecond) // gives the broker time to react
		}
		runtime.KeepAlive(served)
	}
}

// Clients fetch much data from many files and never read the responses. Each response keeps files
// open, and the number of open files is limited.
func TestUnreadFetches(t *testing.T) {
	v := startSmall(t, fmt.Sprintf("gracchus.log.max.open.files=%d", cachedFiles))
	v.makeSegments()
	v.while("unread fetches")
	v.expectGrowth(manyClients)
	v.expectStop()
}

const (
	segments    = 40 // in each partition; each segment has one batch
	partitions  = 60
	batchSize   = 60_000 // the largest size that is read into a response, up to a MiB in all; the rest is sent from files
	cachedFiles = 300
	// openFiles is the limit of open files. It is the sum of the cached files, the files held
	// for responses in transit, and a reserve. Responses get smaller when they keep 256 files open,
	// and each of the 500 may keep one more. Without this limit, the broker would keep 1,720 more files open.
	openFiles = cachedFiles + 1024 + 100
)

// makeSegments fills the topic "segments".
func (v *victim) makeSegments() {
	v.t.Helper()
	c := v.dial()
	defer c.Close()
	v.createPartitioned("segments", partitions, fmt.Sprintf("segment.bytes=%d", batchSize+1000), "retention.ms=-1")
	req := produceTo("segments", batch(0, make([]byte, batchSize)))
	one := req.Topics[0].Partitions[0]
	req.Topics[0].Partitions = nil
	for p := range int32(partitions) {
		one.Partition = p
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, one)
	}
	for range segments {
		for _, p := range v.request(c, req, 9).(*kmsg.ProduceResponse).Topics[0].Partitions {
			if p.ErrorCode != 0 {
				v.t.Fatalf("Produce: error code %d", p.ErrorCode)
			}
		}
	}
}

func unreadFetches(v *target) func() {
	question := func(offset int64) []byte {
		req := kmsg.NewPtrFetchRequest()
		req.SetVersion(11)
		req.MinBytes, req.MaxBytes, req.SessionEpoch = 1, 1<<30, -1
		topic := kmsg.FetchRequestTopic{Topic: "segments"}
		for p := range int32(partitions) {
			part := kmsg.NewFetchRequestTopicPartition()
			part.Partition, part.FetchOffset, part.PartitionMaxBytes = p, offset, 1<<20
			topic.Partitions = append(topic.Partitions, part)
		}
		req.Topics = []kmsg.FetchRequestTopic{topic}
		return frame(req)
	}
	conns := make([]net.Conn, 500)
	most, before := 0, v.openFiles()
	return func() {
		for i := range conns {
			conns[i] = v.dial()
			socketOf(conns[i]).SetReadBuffer(4 << 10)
			conns[i].Write(bytes.Repeat(question(int64(i%segments)), 3)) // more than the socket buffers hold

			if thorough || i%10 == 0 { // a response keeps its files for half a second or more
				most = max(most, v.openFiles())
			}
		}
		// So many responses name all files. A broker that kept a MiB of each would exceed the limit of memory.
		for n, sizes := 0, responseSizes(conns); n < 300; n++ {
			if _, open := <-sizes; !open {
				v.t.Fatalf("only %d fetches got a response", n)
			}
			if n < 2*segments || n%10 == 0 {
				most = max(most, v.openFiles())
			}
		}
		for i := 0; thorough && i < 50; i++ {
			time.Sleep(100 * time.Millisecond)
			most = max(most, v.openFiles())
		}
		v.t.Logf("%d files were open at first, %d at most", before, most)
		if most > openFiles {
			v.t.Errorf("%d files were open, want at most %d", most, openFiles)
		}
	}
}

// openFiles returns the number of files that the broker has open, without sockets.
func (v *target) openFiles() (n int) {
	v.t.Helper()
	dir := fmt.Sprintf("/proc/%d/fd", v.pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		v.t.Fatal(err)
	}
	for _, e := range entries {
		switch to, err := os.Readlink(dir + "/" + e.Name()); {
		case errors.Is(err, fs.ErrNotExist): // closed in the meantime
		case err != nil:
			v.t.Fatal(err)
		case !strings.HasPrefix(to, "socket:"):
			n++
		}
	}
	return n
}

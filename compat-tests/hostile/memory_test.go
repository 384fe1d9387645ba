package hostile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// thorough tests every version and naming. This takes minutes. scripts/torture sets it.
var thorough = os.Getenv("HOSTILE_THOROUGH") != ""

// volleys returns how many requests each client sends when fifty attack at the same time.
func volleys() int {
	if thorough {
		return 2
	}
	return 1
}

// Every array of every request is filled up to the limits. The broker must answer each request
// or close its connection. It must not use more memory than a single frame may cost.
func TestLargeFrames(t *testing.T) {
	v := start(t)
	v.create("attacked")
	v.while("large frames")
	v.expectGrowth(oneFrame)
	if v.lines("panic") > 0 {
		t.Error(v.Tail(40))
	}
}

func largeFramesOneByOne(v *target) func() {
	c := v.dial()
	asked := kmsg.NewPtrApiVersionsRequest()
	asked.ClientSoftwareName, asked.ClientSoftwareVersion = "hostile", "1"
	keys := v.request(c, asked, 3).(*kmsg.ApiVersionsResponse).ApiKeys
	frames, slow, large := 0, time.Duration(0), 0
	send := func(f largeFrame) {
		frames++
		begin := time.Now()
		c.SetDeadline(begin.Add(patience))
		if _, err := ask(c, f.bytes); err != nil {
			if !isClosed(err) {
				v.t.Fatalf("%s: error %v, want a closed connection", f.name, err)
			}
			c.Close()
			c = v.dial()
		}
		if took := time.Since(begin); took > slow {
			slow = took
			v.t.Logf("%s took %v", f.name, took.Round(time.Millisecond))
		}
		grown := v.grown()
		if grown > large+large/8 {
			large = grown
			v.t.Logf("%s: memory has grown by %d MiB", f.name, grown>>20)
		}
		if grown > oneFrame {
			v.t.Fatalf("%s: the memory grew by %d MiB, want at most %d", f.name, grown>>20, oneFrame>>20)
		}
	}
	return func() {
		for _, k := range keys {
			if k.ApiKey >= 4 && k.ApiKey <= 6 {
				continue // requests between brokers: a client that may send them may stop everything anyway
			}
			for version := k.MinVersion; version <= k.MaxVersion; version++ {
				if !thorough && version != k.MaxVersion {
					continue
				}
				if k.ApiKey == 19 && version == 0 {
					// Version 0 of CreateTopics cannot only validate, so it creates the topics:
					// 10,000 at most, as in Kafka. The memory of the topics does not count as memory
					// of the frame. Each topic takes 6 KiB as long as it exists, half of it in the
					// embedded ZooKeeper. It takes the same when topics are created one by one.
					continue
				}
				for f := range largeFrames(k.ApiKey, version, "attacked") {
					send(f)
				}
			}
		}
		v.t.Logf("%d frames", frames)
	}
}

func isClosed(err error) bool {
	var network *net.OpError
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &network) && !network.Timeout()
}

// Fifty clients or more send the most expensive frames at the same time.
func TestManyLargeFrames(t *testing.T) {
	v := startSmall(t)
	v.create("attacked")
	v.while("many large frames")
	v.expectGrowth(manyClients)
}

func manyLargeFrames(v *target) func() {
	var costly [][]byte
	for key, version := range map[int16]int16{1: 4, 3: 12, 19: 7, 32: 4, 33: 2, 37: 3} {
		for f := range largeFrames(key, version, "attacked") {
			if f.taken {
				costly = append(costly, f.bytes)
			}
		}
	}
	return func() {
		var clients sync.WaitGroup
		for i := range max(50, len(costly)) {
			c := v.dial()
			clients.Go(func() {
				defer c.Close()
				for n := range volleys() {
					if _, err := ask(c, costly[(i+7*n)%len(costly)]); err != nil {
						return // closing the connection is a valid answer
					}
				}
			})
		}
		clients.Wait()
	}
}

// Ten thousand connections announce frames of 100 MiB, send the beginning, and then send single
// bytes slowly.
func TestAnnouncedAndDripped(t *testing.T) {
	v := startSmall(t)
	v.while("announced frames")
	v.expectGrowth(manyClients)
	v.expectStop()
}

func announcedAndDripped(v *target) func() {
	const clients, sent = 10_000, 30_000
	head := frame(produceTo("t", make([]byte, sent)))[:sent]
	binary.BigEndian.PutUint32(head, 100<<20)
	conns := make([]net.Conn, clients)
	return func() {
		v.openAll(conns, head)
		for range 2 {
			for _, c := range conns {
				c.Write([]byte{0}) // an error is a valid answer, too
			}
			time.Sleep(500 * time.Millisecond) // gives the broker time to react
		}
	}
}

// Thousands of connections wait for records that never come. Behind the fetch, each sends the
// beginning of a large frame. Such a frame must not occupy memory that other clients need.
func TestFramesBehindFetches(t *testing.T) {
	v := start(t)
	v.create("attacked")
	v.while("frames behind fetches")
	limit := 50 << 20 // measured: 42 MiB, and 62 MiB if the broker allocates memory for the frames
	if thorough {
		limit = 210 << 20 // measured: 180 MiB and 238 MiB
	}
	v.expectGrowth(limit)
	v.expectStop()
}

func framesBehindFetches(v *target) func() {
	clients := 2_000
	if thorough {
		clients = 10_000
	}
	fetch := kmsg.NewPtrFetchRequest()
	fetch.SetVersion(11)
	fetch.MaxWaitMillis, fetch.MinBytes, fetch.MaxBytes = int32(time.Hour/time.Millisecond), 1, 1<<20
	part := kmsg.NewFetchRequestTopicPartition()
	part.PartitionMaxBytes = 1 << 20
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "attacked", Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	behind := frame(produceTo("attacked", make([]byte, 30_000)))
	both := append(frame(fetch), behind[:20_000]...)
	conns := make([]net.Conn, clients)
	return func() {
		v.openAll(conns, both)
		for _, c := range conns { // all fetches must still wait
			c.SetReadDeadline(time.Now().Add(time.Millisecond / 10))
			if n, err := c.Read(make([]byte, 1)); n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
				v.t.Fatalf("a fetch did not wait: %d bytes, error %v", n, err)
			}
		}
	}
}

// openAll opens connections from several addresses, and sends the same bytes on each.
func (v *target) openAll(conns []net.Conn, first []byte) {
	v.t.Helper()
	for i := range conns {
		conns[i] = v.dialFrom(i)
		if _, err := conns[i].Write(first); err != nil {
			v.t.Fatalf("connection %d: %v", i, err)
		}
	}
}

// bombs are compressed batches that decompress to a GiB, or to as much as a MiB of the codec
// can contain.
func bombs(t tb) map[int16][]byte {
	t.Helper()
	zeros := bytes.NewReader(make([]byte, 256<<20))
	pack := func(w io.WriteCloser, err error) {
		t.Helper()
		zeros.Seek(0, io.SeekStart)
		if err == nil {
			_, err = io.Copy(w, zeros)
		}
		if err := errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
	}
	var zipped, framed, packed bytes.Buffer
	pack(gzip.NewWriterLevel(&zipped, gzip.BestCompression))
	w := lz4.NewWriter(&framed)
	pack(w, w.Apply(lz4.BlockSizeOption(lz4.Block4Mb)))
	pack(zstd.NewWriter(&packed))
	// This snappy block has one literal and then only copies of it, for the highest possible
	// compression.
	snappy := binary.AppendUvarint(nil, 64*300_000+1)
	snappy = append(snappy, 0, 'x')
	for range 300_000 {
		snappy = append(snappy, 63<<2|2, 1, 0)
	}
	return map[int16][]byte{1: zipped.Bytes(), 2: snappy, 3: framed.Bytes(), 4: packed.Bytes()}
}

// The test sends bombs in each codec to code that decompresses batches. Fifty clients send them
// at the same time. One stored bomb is searched for a timestamp.
func TestDecompressionBombs(t *testing.T) {
	v := start(t, "record.validation=full", "message.max.bytes=8000000")
	v.create("recompressed", "compression.type=uncompressed", "max.message.bytes=8000000")
	payloads := bombs(t)
	c := v.dial()
	defer c.Close()
	const messageTooLarge, corruptMessage, invalidRecord = 10, 2, 87
	for codec, payload := range payloads {
		b := batch(codec, payload)
		for _, topic := range []string{"t", "recompressed"} {
			want := int16(messageTooLarge)
			if codec == 2 && topic == "t" {
				want = invalidRecord // decompresses to 19 MB that are not valid records
			}
			if code := v.produce(c, topic, b); code != want {
				t.Errorf("codec %d to %s: error code %d, want %d", codec, topic, code, want)
			}
		}
	}
	dir := t.TempDir()
	for codec, payload := range payloads {
		if err := os.WriteFile(fmt.Sprint(dir, "/", codec), payload, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv(bombsVariable, dir)
	v.while("bombs")
	v.expectGrowth(manyClients)
}

// bombsVariable names the folder with a bomb for each codec. It takes seconds to make them.
const bombsVariable = "HOSTILE_BOMBS"

func manyBombs(v *target) func() {
	return func() {
		var clients sync.WaitGroup
		for i := range 50 {
			clients.Go(func() {
				c := v.dial()
				defer c.Close()
				for n := range volleys() {
					codec := int16(1 + (i+n)%4)
					payload, err := os.ReadFile(fmt.Sprint(os.Getenv(bombsVariable), "/", codec))
					if err != nil {
						v.t.Fatal(err)
					}
					req := produceTo("recompressed", batch(codec, payload))
					req.SetVersion(9)
					if _, err := ask(c, frame(req)); err != nil {
						v.t.Errorf("codec %d: %v", codec, err)
					}
				}
			})
		}
		clients.Wait()
	}
}

// Clients send requests and never read the responses. The memory for responses must have a limit,
// and the broker must stop without waiting for these clients.
func TestUnreadResponses(t *testing.T) {
	v := startSmall(t)
	v.while("unread responses")
	v.expectGrowth(unreadLimit())
	v.expectStop()
}

// unreadLimit is the limit of the broker's growth by unread responses. The clients ask for twice as much.
func unreadLimit() int {
	if thorough {
		return manyClients
	}
	return manyClients / 2
}

func unreadResponses(v *target) func() {
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.SetVersion(4)
	describe.IncludeDocumentation, describe.IncludeSynonyms = true, true
	for range 40 {
		describe.Resources = append(describe.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"})
	}
	question := bytes.Repeat(frame(describe), 30)
	conns := make([]net.Conn, 4*unreadLimit()>>20) // a response has nearly 1 MiB
	return func() {
		for i := range conns {
			conns[i] = v.dialWith(ethernetSegments)
			socketOf(conns[i]).SetReadBuffer(4 << 10)
			conns[i].Write(question) // the socket's buffer has room for it
		}
		// A broker that kept all these responses would exceed the limit.
		responses, sum := 0, 0
		for size := range responseSizes(conns) {
			responses++
			if sum += size; sum > 2*unreadLimit() {
				break
			}
		}
		v.t.Logf("%d responses with %d MiB have begun", responses, sum>>20)
		if sum <= 2*unreadLimit() {
			v.t.Errorf("these responses are too few to show that their memory has a limit")
		}
		if thorough {
			time.Sleep(5 * time.Second)
		}
	}
}

// ethernetSegments limits the size of TCP segments. With the large segments of loopback, the broker's socket gets
// a send buffer that takes whole responses, so they would not stay in the broker's memory.
func ethernetSegments(_, _ string, c syscall.RawConn) (err error) {
	controlErr := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460) })
	return errors.Join(controlErr, err)
}

// responseSizes reads only the size of the first response on each connection. The channel is closed when each
// connection has a response or has ended.
func responseSizes(conns []net.Conn) <-chan int {
	sizes := make(chan int, len(conns))
	var readers sync.WaitGroup
	for _, c := range conns {
		readers.Go(func() {
			var size uint32
			if binary.Read(c, binary.BigEndian, &size) == nil {
				sizes <- int(size)
			}
		})
	}
	go func() {
		readers.Wait()
		close(sizes)
	}()
	return sizes
}

package integration

import (
	"bytes"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// allocated returns how many MiB the process allocates during f.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

// replacePayload is a compressor that ignores the records and sends its own zstd payload.
type replacePayload []byte

func (p replacePayload) Compress(*bytes.Buffer, []byte, ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	return p, kgo.CodecZstd
}

// A small batch that decompresses to 1 GiB is shown as too large, and does not hide its neighbours.
func TestHighlyCompressedBatch(t *testing.T) {
	race.Skip(t, "the race detector makes its large batch slow")
	c := startCluster(t)
	c.createTopic("zeros", 1, nil)
	var payload bytes.Buffer
	encoder, err := zstd.NewWriter(&payload, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := encoder.Write(make([]byte, 16<<20)); err != nil || encoder.Close() != nil {
		t.Fatal(err)
	}
	c.produce([]kgo.Opt{kgo.WithCompressor(replacePayload(bytes.Repeat(payload.Bytes(), 64)))}, &kgo.Record{Topic: "zeros", Value: make([]byte, 512<<10)})
	c.produce(nil, &kgo.Record{Topic: "zeros", Value: []byte("neighbour")})
	for _, path := range []string{"/message?topic=zeros&partition=0&offset=0", "/messages?topic=zeros&offset=0"} {
		var page string
		if n := allocated(func() { page = text(c.get(path, http.StatusOK)) }); n > 200 { // 95 MiB, most of it garbage of the zstd decoder
			t.Errorf("%s allocates %d MiB", path, n)
		}
		if !strings.Contains(page, "more than 32 MiB") || !strings.Contains(page, "gracchus consume") {
			t.Errorf("%s does not name the limit: %s", path, page)
		}
	}
	c.wants("/messages?topic=zeros&offset=1", "neighbour")
}

// The download of one header does not copy those before it.
func TestDownloadOfLastHeader(t *testing.T) {
	race.Skip(t, "the race detector makes its large record slow")
	c := startCluster(t)
	c.createTopic("headers", 1, nil)
	headers := append(make([]kgo.RecordHeader, 400_000), kgo.RecordHeader{Key: "last", Value: []byte("found")})
	c.produce(nil, &kgo.Record{Topic: "headers", Headers: headers})
	var got string
	if n := allocated(func() {
		got = c.get("/download?topic=headers&partition=0&offset=0&part=header&header=400000", http.StatusOK)
	}); n > 30 || got != "found" {
		t.Errorf("got %.100q, and allocated %d MiB", got, n)
	}
	if page := c.get("/download?topic=headers&partition=0&offset=0&part=header&header=400001", http.StatusNotFound); !strings.Contains(page, "400001 headers") {
		t.Errorf("a header that does not exist: %s", text(page))
	}
}

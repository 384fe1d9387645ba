package integration

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// produce sends records in one batch for each partition.
func (c *cluster) produce(options []kgo.Opt, records ...*kgo.Record) {
	c.t.Helper()
	producer, err := c.connect(c.t.Context(), "", "", append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(64<<20), kgo.ProducerLinger(0))...)
	if err != nil {
		c.t.Fatal(err)
	}
	defer producer.Close()
	if err := producer.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) createTopic(name string, partitions int32, configs map[string]*string) {
	c.t.Helper()
	if _, err := c.admin.CreateTopic(c.t.Context(), partitions, 1, configs, name); err != nil {
		c.t.Fatal(err)
	}
}

var goOn = regexp.MustCompile(`<a href="([^"]*)" rel="next">`)

// follow opens the next page of messages, and those after it, until there is none.
func (c *cluster) follow(path string) (pages []string) {
	c.t.Helper()
	for range 100 {
		page := c.get(path, http.StatusOK)
		pages = append(pages, page)
		next := goOn.FindStringSubmatch(page)
		if next == nil {
			return pages
		}
		path = strings.ReplaceAll(next[1], "&amp;", "&")
	}
	c.t.Errorf("%s has no end", path)
	return pages
}

// All messages of all partitions can be seen once, forward and back.
func TestBrowseMessages(t *testing.T) {
	c := startCluster(t)
	c.createTopic("orders", 3, nil)
	var records []*kgo.Record
	for i := range 130 {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 3), Key: fmt.Appendf(nil, "key-%d", i%10), Value: fmt.Appendf(nil, "value-%d.", i)})
	}
	c.produce(nil, records...)
	value := regexp.MustCompile(`value-\d+\.`)
	for _, path := range []string{"/messages?topic=orders", "/messages?topic=orders&offset=0", "/messages?topic=orders&time=2020-01-01"} {
		seen := map[string]int{}
		pages := c.follow(path)
		for _, page := range pages {
			for _, v := range value.FindAllString(page, -1) {
				seen[v]++
			}
		}
		if len(pages) != 3 || len(seen) != len(records) {
			t.Errorf("%s: %d pages with %d messages, want 3 with %d", path, len(pages), len(seen), len(records))
		}
		for v, times := range seen {
			if times != 1 {
				t.Errorf("%s shows %s %d times", path, v, times)
			}
		}
	}
	c.wants("/messages?topic=orders&partition=1&offset=5", "value-16.", "Earlier messages", "This is the end.")
	c.wants("/messages?topic=orders&key=key-3&everywhere=1", "value-3.", "value-123.", "Everything was searched.")
	c.wants("/messages?topic=orders&key=key-3", "so only that one is searched")
	c.wants("/messages?topic=orders&key=6b65792d33&form=hex&everywhere=1", "value-3.")
	c.wants("/messages?topic=orders&text=e-77.", "value-77.")
	c.wants("/messages?topic=orders&time=2100-01-01", "There are no messages from here on.")
	c.wants("/message?topic=orders&partition=1&offset=2", "Offset 2", "key-7", "value-7.")
	for path, status := range map[string]int{
		"/messages?topic=orders&partition=3":                  400,
		"/messages?topic=orders&offset=-1":                    400,
		"/messages?topic=orders&time=noon":                    400,
		"/messages?topic=orders&key=x&form=hex":               400,
		"/messages?topic=orders&at=1,x":                       400,
		"/messages?topic=missing":                             404,
		"/messages?topic=%3Cscript%3E":                        404,
		"/messages":                                           404,
		"/message?topic=orders&partition=0":                   400,
		"/message?topic=orders&partition=9&offset=0":          404,
		"/message?topic=orders&partition=0&offset=9999999999": 404,
		"/download?topic=orders&partition=0&offset=0":         400,
	} {
		c.get(path, status)
	}
	if groups, err := c.admin.ListGroups(t.Context()); err != nil || len(groups) != 0 {
		t.Errorf("looking at messages created the groups %v, %v", groups.Groups(), err)
	}
}

// What users wrote stays text, and long or binary content can be seen in parts and saved.
func TestContents(t *testing.T) {
	race.Skip(t, "the race detector makes its large record slow")
	c := startCluster(t)
	size := "67108864"
	c.createTopic("files", 1, map[string]*string{"max.message.bytes": &size})
	const evil = `<script>alert(1)</script>` + "\u202e"
	large := bytes.Repeat([]byte("grain "), 2<<20)
	// The client compresses a batch only if that makes it smaller, and the first record may be alone in its batch.
	c.produce([]kgo.Opt{kgo.ProducerBatchCompression(kgo.GzipCompression())},
		&kgo.Record{Topic: "files", Key: []byte(evil), Value: []byte(evil + strings.Repeat("x", 1000)), Headers: []kgo.RecordHeader{{Key: evil, Value: []byte(evil)}}},
		&kgo.Record{Topic: "files", Key: []byte{0, 0, 1, 0}, Value: []byte(`{"a":[1,{"b":"<b>"}]}`)},
		&kgo.Record{Topic: "files", Key: []byte("gone")},
	)
	for _, path := range []string{"/messages?topic=files", "/message?topic=files&partition=0&offset=0"} {
		if page := c.get(path, http.StatusOK); strings.Contains(page, "<script>alert") || strings.Count(page, `&lt;script&gt;alert(1)&lt;/script&gt;\u202e`) < 4 {
			t.Errorf("%s does not show the content as text: %s", path, page)
		}
	}
	c.wants("/messages?topic=files", "gzip", "a tombstone", "00 00 01 00")
	c.produce(nil, &kgo.Record{Topic: "files", Value: large})
	c.wants("/messages?topic=files", "12.0 MiB") // on a slow machine, the others are on the next page
	c.wants("/message?topic=files&partition=0&offset=1", `&#34;a&#34;: [ 1, { &#34;b&#34;: &#34;&lt;b&gt;&#34;`, "As a number: 256")
	c.wants("/message?topic=files&partition=0&offset=1&as=hex", "00000000 7b 22 61 22")
	c.wants("/message?topic=files&partition=0&offset=2", "Such a tombstone deletes its key")
	c.wants("/message?topic=files&partition=0&offset=3", "Bytes 0 to 65,536 of 12,582,912", "Next part")
	if page := c.get("/message?topic=files&partition=0&offset=3&from=12582906", http.StatusOK); !strings.Contains(text(page), "Bytes 12,582,906 to 12,582,912") || len(page) > 64<<10 {
		t.Errorf("the last part of a long value: %d bytes, %.1000s", len(page), text(page))
	}

	w := httptest.NewRecorder()
	c.console.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost:9644/download?topic=files&partition=0&offset=3&part=value", nil))
	if !bytes.Equal(w.Body.Bytes(), large) || w.Header().Get("Content-Disposition") != `attachment; filename="files-0-3-value.txt"` || w.Header().Get("Content-Type") != "application/octet-stream" {
		t.Errorf("downloaded %d bytes as %v", w.Body.Len(), w.Header())
	}
	if header := c.get("/download?topic=files&partition=0&offset=0&part=header&header=0", http.StatusOK); header != evil {
		t.Errorf("the header is %q", header)
	}
	c.get("/download?topic=files&partition=0&offset=2&part=value", http.StatusNotFound)
}

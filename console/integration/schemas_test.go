package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/admin/schemas/schemastest"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/console"
)

// useRegistry replaces the console by one with a registry.
func (c *cluster) useRegistry(address string, timeout time.Duration) *schemas.Registry {
	c.t.Helper()
	registry, err := schemas.New(&config.SchemaRegistry{URLs: []string{address}, Timeout: timeout})
	if err != nil {
		c.t.Fatal(err)
	}
	c.console = console.New(console.Config{Open: true, Connect: c.connect, BrokerID: 1, Schemas: registry})
	c.t.Cleanup(c.console.Close)
	return registry
}

// exportedLine has the fields of an export that the tests look at.
type exportedLine struct {
	Partition, Offset int
	Value             string
	ValueBase64       []byte
	ValueDecoded      json.RawMessage
	ValueSchema       struct{ Error string }
	Headers           []struct{ Name, Value string }
	Error             string
}

func (c *cluster) export(query string) (lines []exportedLine) {
	c.t.Helper()
	for text := range strings.Lines(c.get("/export?"+query, http.StatusOK)) {
		var line exportedLine
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			c.t.Fatalf("%v: %.200s", err, text)
		}
		lines = append(lines, line)
	}
	return lines
}

// offsetsFound returns the offsets that an export has.
func (c *cluster) offsetsFound(query string) (offsets []int) {
	c.t.Helper()
	for _, line := range c.export(query) {
		if line.Error == "" {
			offsets = append(offsets, line.Offset)
		}
	}
	return offsets
}

// wantsInList checks the text of all pages of a list. On a slow machine a search takes several.
func (c *cluster) wantsInList(path string, parts ...string) {
	c.t.Helper()
	all := text(strings.Join(c.follow(path), ""))
	for _, part := range parts {
		if !strings.Contains(all, part) {
			c.t.Errorf("%s does not say %q: %s", path, part, all)
		}
	}
}

func TestDecodedMessages(t *testing.T) {
	c := startCluster(t)
	mock := schemastest.Start(t, false)
	mock.Add(99, schemastest.Schema{Schema: `{"type":"record","name":"R","fields":[{"name":"b","type":"string"}]}`})
	c.createTopic("orders", 1, nil)
	values := [][]byte{mock.Records["avro"], mock.Records["protobuf"], mock.Records["json"], mock.Records["avro"][:20], schemastest.Frame(99, "\x06<b>rest"), []byte("plain")}
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: "orders", Value: value})
	}
	records[0].Key = mock.Records["avro-key"]
	c.produce(nil, records...)
	const message = "/message?topic=orders&partition=0&offset="

	c.wantsInList("/messages?topic=orders", "Schema 2", "Schema 8", "00 00 00 00 02")
	c.wants(message+"0", "Schema 2", "gracchus.schema.registry.url", "00000000 00 00 00 00 02")

	registry := c.useRegistry(mock.URL, time.Minute)
	for _, content := range values { // so that no page depends on the machine's speed
		registry.Decode(t.Context(), schemas.Place{Topic: "orders"}, content)
	}
	registry.Decode(t.Context(), schemas.Place{Topic: "orders", IsKey: true}, records[0].Key)
	c.wantsInList("/messages?topic=orders", "Avro 2", "Protobuf 8", "JSON Schema 12", "-19.90", "ring twice", "Cornelia", "&#34;order-17&#34;", "plain",
		"Not decoded", "The record does not fit schema 2: it ends too early, in the field customer.", "Does not fit", "&lt;b&gt;")
	c.wants(message+"0", "Avro 2", `&#34;total&#34;: &#34;-19.90&#34;`, "&#34;order-17&#34;", "Its bytes: 00000000 00 00 00 00 05")
	c.wants(message+"0&as=hex", "00000000 00 00 00 00 02")
	c.wants(message+"3", "does not fit schema 2", "00000000 00 00 00 00 02")
	c.wants(message+"4", "does not fit schema 99: its last field ends", `&#34;b&#34;: &#34;&lt;b&gt;&#34;`)
	c.wantsInList("/messages?topic=orders&text=19.90", "Tiberius", "Some messages were only searched as bytes, because the record does not fit")
	for query, want := range map[string][]int{"text=19.90": {0}, "text=PAID": {0, 1}, "key=order-17": {0}, "key=order": nil} {
		if got := c.offsetsFound("topic=orders&" + query); !slices.Equal(got, want) {
			t.Errorf("%s finds %v, want %v", query, got, want)
		}
	}
	if lines := c.export("topic=orders&text=19.90"); len(lines) != 2 || !strings.Contains(lines[1].Error, "only searched as bytes: 1; the first is at offset 3") {
		t.Errorf("the export does not name the message that it could not search: %+v", lines)
	}
	if lines := c.export("topic=orders"); len(lines) != 6 || !bytes.Equal(lines[0].ValueBase64, values[0]) || !bytes.Contains(lines[0].ValueDecoded, []byte(`"total":"-19.90"`)) ||
		!strings.Contains(lines[3].ValueSchema.Error, "does not fit") {
		t.Errorf("exported %+v", lines)
	}

	mock.Hang()
	c.useRegistry(mock.URL, 50*time.Millisecond).Decode(t.Context(), schemas.Place{Topic: "orders"}, values[0])
	c.wantsInList("/messages?topic=orders", "The schema registry", "Schema 2", "00 00 00 00 02", "plain")
}

func TestSchemasOfAContextAreFound(t *testing.T) {
	c := startCluster(t)
	mock := schemastest.Start(t, false)
	mock.AddInContext("shop", "orders-key", 99, schemastest.Schema{Schema: `"int"`})
	mock.AddInContext("shop", "orders-value", 99, schemastest.Schema{Schema: `"string"`})
	c.createTopic("orders", 1, nil)
	c.produce(nil, &kgo.Record{Topic: "orders", Key: schemastest.Frame(99, "\x0e"), Value: schemastest.Frame(99, "\x02a")})
	c.useRegistry(mock.URL, time.Minute)
	if lines := c.export("topic=orders&key=7"); len(lines) != 1 || string(lines[0].ValueDecoded) != `"a"` {
		t.Errorf("exported %+v", lines)
	}
}

func TestColourCodesAreText(t *testing.T) {
	c := startCluster(t)
	c.createTopic("logs", 1, nil)
	c.produce(nil, &kgo.Record{Topic: "logs", Key: []byte{0, 0, 0, 0x1b}, Value: []byte("\x1b[31mERROR\x1b[0m disk full")})
	for _, path := range []string{"/messages?topic=logs", "/message?topic=logs&partition=0&offset=0"} {
		c.wants(path, `\u001b[31mERROR\u001b[0m disk full`, "00 00 00 1b")
	}
}

func TestSearchInHeaders(t *testing.T) {
	c := startCluster(t)
	c.createTopic("orders", 1, nil)
	late := append(make([]kgo.RecordHeader, 20), kgo.RecordHeader{Key: "trace", Value: []byte("a=b")})
	c.produce(nil,
		&kgo.Record{Topic: "orders", Value: []byte("first"), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("4bf92f")}, {Key: "none"}}},
		&kgo.Record{Topic: "orders", Value: []byte("second"), Headers: []kgo.RecordHeader{{Key: "span", Value: []byte("4bf92f")}}},
		&kgo.Record{Topic: "orders", Value: []byte("trace")},
		&kgo.Record{Topic: "orders", Value: []byte("fourth"), Headers: late},
	)
	for query, want := range map[string][]int{"bf9": {0, 1}, "trace": {0, 3}, "trace%3Dbf9": {0}, "span:+4bf92f": {1}, "a%3Db": {3}, "none%3D": {0}, "other": nil, "bf9&text=sec": {1}} {
		if got := c.offsetsFound("topic=orders&header=" + query); !slices.Equal(got, want) {
			t.Errorf("%s finds %v, want %v", query, got, want)
		}
	}
	pages := strings.Join(c.follow("/messages?topic=orders&header=span"), "")
	if !strings.Contains(pages, "<bdi>second") || strings.Contains(pages, "<bdi>first") || !strings.Contains(pages, `href="/export?header=span&amp;topic=orders"`) {
		t.Errorf("the search for a header: %s", pages)
	}
}

// A copy of an export must not bring back what a producer has aborted.
func TestExportMarksTransactions(t *testing.T) {
	c := startCluster(t, "transaction.state.log.num.partitions=1")
	c.createTopic("orders", 1, nil)
	producer, err := c.connect(t.Context(), "", "", kgo.TransactionalID("shop"), kgo.RequestRetries(1000), kgo.RetryTimeout(time.Minute), kgo.RequestTimeoutOverhead(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	if lines := c.get("/export?topic=orders", http.StatusOK); !strings.Contains(lines, `"transaction":"open","key":null,"value":null}`) {
		t.Errorf("exported %s", lines)
	}
}

// cancelAtWrite ends a request when its response begins.
type cancelAtWrite struct {
	http.ResponseWriter
	cancel func()
}

func (w cancelAtWrite) Write(b []byte) (int, error) {
	w.cancel()
	return w.ResponseWriter.Write(b)
}

func TestExport(t *testing.T) {
	c := startCluster(t)
	c.createTopic("orders", 2, nil)
	var records []*kgo.Record
	for i := range 300 { // more than a page, and more than one fetch
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i / 150), Value: fmt.Appendf(nil, "%-10000d", i), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("x")}}})
	}
	for some := range slices.Chunk(records, 50) {
		c.produce([]kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())}, some...)
	}
	lines := c.export("topic=orders")
	if len(lines) != len(records) {
		t.Fatalf("%d lines for %d records", len(lines), len(records))
	}
	for i, line := range lines {
		if line.Partition != i/150 || line.Offset != i%150 || line.Value != string(records[i].Value) || len(line.Headers) != 1 {
			t.Fatalf("line %d has offset %d of partition %d, %d bytes and the headers %v", i, line.Offset, line.Partition, len(line.Value), line.Headers)
		}
	}
	if got := c.offsetsFound("topic=orders&partition=1&offset=148"); !slices.Equal(got, []int{148, 149}) {
		t.Errorf("from an offset: %v", got)
	}
	c.get("/export?topic=missing", http.StatusNotFound)
	c.get("/export?topic=orders&offset=x", http.StatusBadRequest)

	// A browser must not take a part of the file for the whole.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		c.console.ServeHTTP(cancelAtWrite{w, cancel}, r.WithContext(ctx))
	}))
	defer server.Close()
	response, err := server.Client().Get(server.URL + "/export?topic=orders")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if _, err := io.ReadAll(response.Body); err == nil || response.Header.Get("Content-Disposition") != `attachment; filename="orders.jsonl"` {
		t.Errorf("an export that failed ends with %v, and has the headers %v", err, response.Header)
	}
}

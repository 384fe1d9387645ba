package metrics

import (
	"errors"
	"math"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestWrite(t *testing.T) {
	var r Registry
	r.Add(func(w *Writer) {
		w.Family("requests_total", CounterKind, "a \\ and\na new line")
		w.Int(3)
		w.Int(-1, "topic", "a\"b\\c\nd", "partition", "0")
		w.Int(2, "group", "é \xff")
		w.IntOf(4, NewLabels("a", "\"", "b", "c"))
		w.IntOf(5, NewLabels())
	})
	r.Add(func(w *Writer) {
		w.Family("idle", GaugeKind, "idle part")
		w.Float(0.25, "quantile", "0.99")
		w.Float(math.Inf(1))
		w.Float(math.Inf(-1))
		w.Float(math.NaN())
		w.Gauge("open", "open files", 6, "kind", "log")
		w.Counter("rolls_total", "rolls", 7)
	})
	var got strings.Builder
	if err := r.Write(&got); err != nil {
		t.Fatal(err)
	}
	want := `# HELP requests_total a \\ and\na new line
# TYPE requests_total counter
requests_total 3
requests_total{topic="a\"b\\c\nd",partition="0"} -1
requests_total{group="é �ff"} 2
requests_total{a="\"",b="c"} 4
requests_total 5
# HELP idle idle part
# TYPE idle gauge
idle{quantile="0.99"} 0.25
idle +Inf
idle -Inf
idle NaN
# HELP open open files
# TYPE open gauge
open{kind="log"} 6
# HELP rolls_total rolls
# TYPE rolls_total counter
rolls_total 7
`
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}

func TestWriteTotals(t *testing.T) {
	var r Registry
	r.Add(func(w *Writer) {
		w.Family("size", GaugeKind, "")
		w.Int(1, "topic", "a", "partition", "0")
		w.Float(2, "partition", "0")
		w.Int(3, "topic", "partition")
	})
	var got strings.Builder
	if err := r.WriteTotals(&got); err != nil || !strings.HasSuffix(got.String(), "gauge\nsize{topic=\"partition\"} 3\n") {
		t.Errorf("%v, got\n%s", err, got.String())
	}
}

type brokenPipe struct{ writes int }

func (b *brokenPipe) Write([]byte) (int, error) {
	b.writes++
	return 0, errors.New("broken")
}

// When the reader has gone, the rest is dropped.
func TestWriteFails(t *testing.T) {
	var r Registry
	r.Add(func(w *Writer) {
		w.Family("many", GaugeKind, "")
		for range 3 * flushAt {
			w.Int(1)
		}
	})
	var out brokenPipe
	if err := r.Write(&out); err == nil || out.writes != 1 {
		t.Errorf("%d writes, error %v; want one write and its error", out.writes, err)
	}
}

func BenchmarkSample(b *testing.B) {
	var r Registry
	r.Add(func(w *Writer) {
		w.Family("kafka_cluster_partition_underreplicated", GaugeKind, "")
		for range b.N {
			w.Int(0, "partition", "17", "topic", "orders")
		}
	})
	if err := r.Write(&strings.Builder{}); err != nil {
		b.Fatal(err)
	}
}

// Prometheus refuses a scrape with invalid UTF-8, and drops a series that comes twice.
func TestDifferentLabelsStayDifferent(t *testing.T) {
	seen := map[string]string{}
	for _, name := range []string{"g\xff", "g\xfe", "g\xff\xff", "g\uFFFD", "g\uFFFDff", "g\uFFFD\xff", "g\xef\xbf", `g\xff`, "gff"} {
		text := NewLabels("consumergroup", name).text
		if other, twice := seen[text]; twice || !utf8.ValidString(text) {
			t.Errorf("%q gives %q, like %q", name, text, other)
		}
		seen[text] = name
	}
}

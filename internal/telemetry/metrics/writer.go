package metrics

import (
	"io"
	"strconv"
	"time"
)

// Kind is the type of a family in Prometheus' text format.
type Kind string

// The kinds of families. The quantiles of Kafka's own metrics do not use SummaryKind, because dashboards for Kafka expect them as
// gauges with the label "quantile".
const (
	CounterKind Kind = "counter"
	GaugeKind   Kind = "gauge"
	SummaryKind Kind = "summary"
)

const (
	// flushAt is the size in bytes at which the writer passes its output on.
	flushAt = 64 << 10
	// workTime is about how long the writer works without a pause. A large scrape would otherwise delay requests: while all
	// processors are busy, Go polls the network only every 10 ms. On a host with two processors, the writer and the garbage
	// collector alone keep both busy.
	workTime = 2 * time.Millisecond
	// pause is how long the writer sleeps. In an otherwise idle process, Go's timers stretch it to a whole millisecond.
	pause = 50 * time.Microsecond
)

// Writer writes metrics in Prometheus' text format. It formats a sample in well under a
// microsecond, so that a scrape of hundreds of thousands of samples stays short. It pauses often, so
// call it without a lock that requests need. After a failed write, it drops everything else.
//
// A Writer from NewFuncWriter writes no text. It passes each sample to the callback w.onSample, for code that
// uses the metrics within the process.
type Writer struct {
	family            string    // the name of the current family
	withoutPartitions bool      // samples with the label "partition" are dropped
	pausedAt          time.Time // the end of the last pause

	// For text.
	out io.Writer
	buf []byte
	err error // of the first write that has failed

	// For NewFuncWriter.
	onSample func(*Sample) // nil if the Writer writes text
	sample   Sample        // reused for each call of onSample
	passed   int           // the number of samples that the method pass has given to onSample
}

// NewWriter returns a writer to out. The caller must call Flush at the end.
func NewWriter(out io.Writer) *Writer { return &Writer{out: out} }

// Family begins a metric family. All of its samples must follow before the next family. The help
// text is one line.
func (w *Writer) Family(name string, kind Kind, help string) {
	w.family = name
	if w.onSample != nil {
		return
	}
	w.buf = append(w.buf, "# HELP "...)
	w.buf = append(w.buf, name...)
	w.buf = append(w.buf, ' ')
	const escapeQuotes = false
	w.buf = appendEscaped(w.buf, help, escapeQuotes)
	w.buf = append(w.buf, "\n# TYPE "...)
	w.buf = append(w.buf, name...)
	w.buf = append(w.buf, ' ')
	w.buf = append(w.buf, kind...)
	w.buf = append(w.buf, '\n')
}

// Gauge writes a family of gauges that has one sample. Labels are names and values in turn.
func (w *Writer) Gauge(name, help string, value int64, labels ...string) {
	w.Family(name, GaugeKind, help)
	w.Int(value, labels...)
}

// Counter writes a family of counters that has one sample.
func (w *Writer) Counter(name, help string, value int64) {
	w.Family(name, CounterKind, help)
	w.Int(value)
}

// OneIf returns the value of a gauge that is 1 while a condition holds.
func OneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}

// WantsPartitions reports whether the output includes samples with the label "partition". If not, the writer drops them, and the
// caller can save the time of computing them.
func (w *Writer) WantsPartitions() bool { return !w.withoutPartitions }

func (w *Writer) drops(labels []string) bool {
	if w.withoutPartitions {
		for i := 0; i < len(labels); i += 2 {
			if labels[i] == "partition" {
				return true
			}
		}
	}
	return false
}

// Int writes a sample of the current family. Labels are names and values in turn.
func (w *Writer) Int(value int64, labels ...string) {
	if w.drops(labels) {
		return
	}
	if w.onSample != nil {
		w.pass(float64(value), labels)
		return
	}
	w.begin(labels)
	w.buf = strconv.AppendInt(w.buf, value, 10)
	w.end()
}

// IntOf is like Int, with formatted labels. It never drops a sample, so a caller with the label "partition"
// must check WantsPartitions itself.
func (w *Writer) IntOf(value int64, labels Labels) {
	if w.onSample != nil {
		w.pass(float64(value), labels.pairs)
		return
	}
	w.buf = append(w.buf, w.family...)
	w.buf = append(w.buf, labels.text...)
	w.buf = append(w.buf, ' ')
	w.buf = strconv.AppendInt(w.buf, value, 10)
	w.end()
}

// Float writes a sample of the current family. Labels are names and values in turn.
func (w *Writer) Float(value float64, labels ...string) {
	if w.drops(labels) {
		return
	}
	if w.onSample != nil {
		w.pass(value, labels)
		return
	}
	w.begin(labels)
	w.buf = strconv.AppendFloat(w.buf, value, 'g', -1, 64)
	w.end()
}

// quantiles are those of Kafka's timers, as the exporters of Kafka write them.
var quantiles = []struct {
	label string
	part  float64
}{{"0.50", 0.5}, {"0.75", 0.75}, {"0.95", 0.95}, {"0.98", 0.98}, {"0.99", 0.99}, {"0.999", 0.999}}

// Quantiles writes a sample with the label quantile for each quantile that Kafka has. unit is what the
// values are divided by.
func (w *Writer) Quantiles(d *Distribution, unit float64, labels ...string) {
	all := append(make([]string, 0, 8), labels...) // has spare capacity, so that the appends below need not allocate
	for _, q := range quantiles {
		w.Float(d.Quantile(q.part)/unit, append(all, "quantile", q.label)...)
	}
	if w.onSample != nil { // the callback also gets the mean and the maximum, as two more values of the label
		w.Float(d.Mean()/unit, append(all, "quantile", Mean)...)
		w.Float(d.Quantile(1)/unit, append(all, "quantile", Highest)...)
	}
}

// Write adds text in Prometheus' format. A Writer from NewFuncWriter ignores it.
func (w *Writer) Write(text []byte) (int, error) {
	if w.onSample == nil {
		w.buf = append(w.buf, text...)
	}
	return len(text), nil
}

// Flush passes the rest of the output on. It returns the first error of the output.
func (w *Writer) Flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.out.Write(w.buf)
	}
	w.buf = w.buf[:0]
	return w.err
}

func (w *Writer) begin(labels []string) {
	w.buf = append(w.buf, w.family...)
	w.buf = append(appendLabels(w.buf, labels), ' ')
}

func (w *Writer) end() {
	w.buf = append(w.buf, '\n')
	if len(w.buf) >= flushAt {
		if err := w.Flush(); err == nil {
			w.pauseIfDue()
		}
	}
}

func (w *Writer) pauseIfDue() {
	if time.Since(w.pausedAt) >= workTime {
		time.Sleep(pause)
		w.pausedAt = time.Now()
	}
}

package metrics

// A Writer can pass its samples to a function in this process, the "reader", instead of formatting them for Prometheus.

// A Writer sleeps briefly now and then, so that a large collection of metrics does not delay requests. With a reader, it checks
// after each samplesPerPauseCheck samples whether such a pause is due.
const samplesPerPauseCheck = 400

// Sample is one value of a metric. Family is the metric's name.
type Sample struct {
	Family string
	Labels []string // names and values in turn; valid until the reader returns
	Value  float64
}

// Label returns the value of a label, or "".
func (s *Sample) Label(name string) string {
	for i := 0; i+1 < len(s.Labels); i += 2 {
		if s.Labels[i] == name {
			return s.Labels[i+1]
		}
	}
	return ""
}

// Two extra values of the label "quantile". Only readers get these samples. Prometheus does not, because Kafka's exporters
// lack them.
const (
	Mean    = "mean"
	Highest = "1"
)

// NewFuncWriter returns a Writer that writes nothing, and passes each sample to onSample.
func NewFuncWriter(onSample func(*Sample)) *Writer { return &Writer{onSample: onSample} }

func (w *Writer) pass(value float64, labels []string) {
	w.sample.Family = w.family
	w.sample.Value = value
	w.sample.Labels = append(w.sample.Labels[:0], labels...) // with this copy, the caller's slice need not escape to the heap
	w.onSample(&w.sample)
	w.passed++
	if w.passed%samplesPerPauseCheck == 0 {
		w.pauseIfDue()
	}
}

package web

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// The metrics of the process are those of Prometheus' own library: the same names, labels and kinds, and nearly
// the same values, since both are read one after the other.
func TestProcessMetricsAreThoseOfPrometheus(t *testing.T) {
	runtime.KeepAlive(make([]byte, 8<<20)) // afterwards the heap has room, and need not grow between both
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a garbage collection between both would change much
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var want, got strings.Builder
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&want, f); err != nil {
			t.Fatal(err)
		}
	}
	w := metrics.NewWriter(&got)
	WriteProcess(w)
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	series := func(text string) (kinds []string, values map[string]float64) {
		values = map[string]float64{}
		for line := range strings.Lines(text) {
			line = strings.TrimSpace(line)
			if strings.HasPrefix(line, "#") {
				if strings.HasPrefix(line, "# TYPE") {
					kinds = append(kinds, line)
				}
				continue
			}
			at := strings.LastIndexByte(line, ' ')
			value, err := strconv.ParseFloat(line[at+1:], 64)
			if err != nil {
				t.Errorf("%q: %v", line, err)
			}
			values[line[:at]] = value
		}
		slices.Sort(kinds)
		return kinds, values
	}
	wantKinds, wantValues := series(want.String())
	gotKinds, gotValues := series(got.String())
	if !slices.Equal(gotKinds, wantKinds) {
		t.Errorf("got the families\n%s\nwant\n%s", strings.Join(gotKinds, "\n"), strings.Join(wantKinds, "\n"))
	}
	for name, value := range wantValues {
		own, exists := gotValues[name]
		allowed := 0.2*math.Abs(value) + 10
		switch { // the test itself allocates
		case strings.Contains(name, "_bytes"):
			allowed += 1 << 20
		case strings.HasPrefix(name, "go_memstats_"):
			allowed += 5000 // objects
		}
		if !exists || math.Abs(own-value) > allowed {
			t.Errorf("%s is %v (exists: %t), want about %v", name, own, exists, value)
		}
	}
	if len(gotValues) != len(wantValues) {
		t.Errorf("%d series, want %d", len(gotValues), len(wantValues))
	}
}

func TestOpenFiles(t *testing.T) {
	before, err := OpenFiles()
	if err != nil {
		t.Fatal(err)
	}
	const more = 20
	for range more {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
	}
	if now, err := OpenFiles(); err != nil || now < before+more/2 || now > before+2*more { // other tests may use files
		t.Errorf("%d open files, %v; want about %d", now, err, before+more)
	}
}

package process

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// LiveHeap returns the bytes of a broker's heap after a garbage collection. A broker has no command
// for a collection, so LiveHeap causes garbage: it asks for the metadata of topics that do not exist.
func LiveHeap(broker *harness.Broker) (float64, error) {
	w, err := wire.Dial(broker.Addr)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	request := kmsg.NewPtrMetadataRequest()
	for i := range 2000 {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprintf("%0200d", i))})
	}
	url := MetricsURL(broker)
	const collections, heap = "go_gc_duration_seconds_count", "go_memstats_heap_alloc_bytes"
	before, err := scrape(url)
	if err != nil {
		return 0, err
	}
	// The first collection may have begun earlier, and pools keep their buffers for two.
	for deadline := time.Now().Add(timeout.Load); time.Now().Before(deadline); {
		if _, err := w.Ask(request); err != nil {
			return 0, err
		}
		now, err := scrape(url)
		if err != nil {
			return 0, err
		}
		if now[collections] >= before[collections]+3 {
			time.Sleep(100 * time.Millisecond) // garbage counts until it is swept
			now, err = scrape(url)
			return now[heap], err
		}
	}
	return 0, fmt.Errorf("the broker has not collected garbage within %v", timeout.Load)
}

func MetricsURL(broker *harness.Broker) string {
	return broker.WaitFor(`msg=ready.*(http://[\d.:]+)`, timeout.Load)[1] + "/metrics"
}

// scrape returns a broker's metrics without labels.
func scrape(url string) (map[string]float64, error) {
	response, err := http.Get(url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	all := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			all[name] = v
		}
	}
	return all, err
}

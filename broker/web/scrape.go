package web

import (
	"context"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
)

const (
	// maxScrapes is how many scrapes are served at the same time. With 10,000 partitions each takes
	// some megabytes of memory.
	maxScrapes = 4
	// scrapeWait is how long a further scrape waits for one of those to end.
	scrapeWait = 10 * time.Second
	// scrapeTime is how long a client may take to read all metrics.
	scrapeTime = 20 * time.Second
)

// serveMetrics serves a scrape. It streams the response instead of building it in memory first. With 10,000 partitions it has
// more than 20 MB, and allocating that much would start the garbage collector, which delays requests.
func (s *Server) serveMetrics(w http.ResponseWriter, r *http.Request) {
	waiting, cancel := context.WithTimeout(context.Background(), scrapeWait)
	defer cancel()
	if !s.scrapes.AcquireUntil(waiting, r.Context().Done()) {
		if r.Context().Err() == nil {
			http.Error(w, "too many others read the metrics, and do it slowly; try again later", http.StatusServiceUnavailable)
		}
		return
	}
	defer s.scrapes.Release()
	write := s.cfg.Metrics.Write
	if s.cfg.Settings.TotalsOnly || r.URL.Query().Get("partitions") == "false" {
		write = s.cfg.Metrics.WriteTotals
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	if err := write(&scrape{to: w, begun: time.Now(), producers: s.cfg.Producers}); err != nil {
		panic(http.ErrAbortHandler) // closes the connection, so that the client does not take the partial response as complete
	}
}

// scrape writes the response to a client that reads the metrics. A large scrape uses a processor for a second,
// so its Write lets other work go first.
type scrape struct {
	to        io.Writer
	begun     time.Time
	producers *pacing.Producers // tells whether Kafka producers are active on this broker
	pacer     pacing.Pacer      // inserts short pauses while they are
	work      yield.Work        // regularly offers the processor to other threads
}

func (s *scrape) Write(part []byte) (int, error) {
	if time.Since(s.begun) > scrapeTime {
		return 0, os.ErrDeadlineExceeded
	}
	s.work.Yield()
	s.pacer.GiveWay(context.Background(), s.producers, &pacing.Transfer, pacing.Work{Bytes: len(part)})
	return s.to.Write(part)
}

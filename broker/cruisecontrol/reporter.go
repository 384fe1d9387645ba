package cruisecontrol

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// Config says what a Reporter reports, and how.
type Config struct {
	BrokerID int32
	Settings config.CruiseControl
	Metrics  func(*metrics.Writer) // writes the metrics of the broker
	Client   *kgo.Client           // made with ClientOptions
	Logger   *slog.Logger
}

// ClientOptions returns the options of a Reporter's client.
func ClientOptions() []kgo.Opt {
	// Produce is limited to version 12. Later versions name topics by id, and kgo keeps the old id of a topic that was
	// deleted and created again.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Produce), 12)
	return []kgo.Opt{
		kgo.MaxVersions(versions),
		kgo.ClientID("CruiseControlMetricsReporter"),
		kgo.ProducerBatchCompression(kgo.GzipCompression()),
		kgo.DisableIdempotentWrite(), // a record that comes twice does no harm
		kgo.DisableClientMetrics(),
		kgo.AllowAutoTopicCreation(),
	}
}

// Reporter sends a report at each interval until it is stopped.
type Reporter struct {
	cfg     Config
	meter   meter // turns the broker's metrics into records; it computes rates from the counters of the last report
	failed  bool  // the latest report was not sent
	running async.Group
}

// Start returns a Reporter that runs.
func Start(cfg Config) *Reporter {
	r := &Reporter{cfg: cfg}
	r.running.Go(r.run)
	return r
}

// Stop ends the reports and closes the client.
func (r *Reporter) Stop() {
	r.running.Stop()
	r.cfg.Client.Close()
}

func (r *Reporter) run(ctx context.Context) {
	r.meter.report(r.cfg.BrokerID, time.Now(), r.cfg.Metrics) // not sent: it only sets the starting values of the counters
	ticker := time.NewTicker(r.cfg.Settings.Interval)
	defer ticker.Stop()
	// A topic that could not be created or configured is tried again before each report. The report is sent in any case.
	ready := r.prepareTopic(ctx)
	async.OnTick(ctx, ticker, func(now time.Time) {
		if !ready {
			ready = r.prepareTopic(ctx)
		}
		records := r.meter.report(r.cfg.BrokerID, now, r.cfg.Metrics)
		r.send(ctx, records)
	})
}

// send sends the records of a report. It logs the first failure and the next success.
func (r *Reporter) send(ctx context.Context, records []*kgo.Record) {
	limited, cancel := context.WithTimeout(ctx, r.cfg.Settings.Interval)
	defer cancel()
	for _, record := range records {
		record.Topic = r.cfg.Settings.Topic
	}
	err := r.cfg.Client.ProduceSync(limited, records...).FirstErr()
	switch {
	case ctx.Err() != nil: // the Reporter is stopping, which is no failure to log
	case err != nil && !r.failed:
		r.cfg.Logger.Warn("cannot send metrics to Cruise Control", "topic", r.cfg.Settings.Topic, "err", err)
	case err == nil && r.failed:
		r.cfg.Logger.Info("Cruise Control gets metrics again", "topic", r.cfg.Settings.Topic)
	}
	r.failed = err != nil
}

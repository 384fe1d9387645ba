package cruisecontrol

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// The first report covers one interval, also if the creation of the topic takes a part of it.
func TestSlowTopicCreationDoesNotDelayTheFirstReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval, dialTime = time.Minute, 3 * time.Second
		began := time.Now()
		slowDial := func(context.Context, string, string) (net.Conn, error) {
			time.Sleep(dialTime - time.Since(began)) // only the first attempt is slow
			return nil, errors.New("the broker is away")
		}
		client, err := kgo.NewClient(append(ClientOptions(), kgo.Dialer(slowDial))...)
		if err != nil {
			t.Fatal(err)
		}
		readings := make(chan time.Time, 2)
		r := Start(Config{
			Settings: config.CruiseControl{Topic: "metrics", Interval: interval, Create: &config.CruiseControlTopic{Partitions: 1, ReplicationFactor: 1}},
			Metrics:  func(*metrics.Writer) { readings <- time.Now() },
			Client:   client,
			Logger:   slog.New(slog.DiscardHandler),
		})
		defer r.Stop()
		first, second := <-readings, <-readings
		if got := second.Sub(first); got != interval {
			t.Errorf("the first report covers %v, want %v", got, interval)
		}
	})
}

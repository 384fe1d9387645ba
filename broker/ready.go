package broker

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Testcontainers and similar tools wait until a container prints a certain text of Kafka's log. Then they let clients connect. Gracchus
// prints each text when the event that the tools infer from it has happened.
const (
	// The broker serves clients. The argument is its id.
	whenReady = "for tools that wait for Kafka: [KafkaServer id=%d] started, Kafka Server started, Transitioning from RECOVERY to RUNNING"
	// When Rust's Testcontainers module for Confluent's image sees this text, it changes advertised.listeners with kafka-configs.
	whenConfigurable = "Creating new log file"
	// That module does not wait for kafka-configs. It waits for this text, and then assumes that clients get the new addresses.
	whenAdvertised = "for tools that wait for Kafka to advertise new addresses: Checking need to trigger auto leader balancing"
)

// announceReady notifies systemd, and tools that watch the log, that clients can connect. It may leave a goroutine, which ends with ctx.
func (b *Broker) announceReady(ctx context.Context, report config.Report, logger *slog.Logger) {
	hostenv.NotifySystemd(logger, daemon.SdNotifyReady)
	ready := fmt.Sprintf(whenReady, b.parts.id)
	if report.Container { // the broker was configured for a container
		logger.Info(ready)
	}
	if !hostenv.StartedByImage() {
		return
	}
	changed := make(chan struct{}, 1)
	b.parts.configs.OnBrokerChange(func() { async.Signal(changed) })
	// Some tools read only the standard output, where Kafka's images have their log.
	fmt.Println(ready + ", " + whenConfigurable)
	go func() {
		if err := awaitDynamicAddresses(ctx, b.parts.id, b.parts.settings, b.parts.view, changed); err == nil {
			fmt.Println(whenAdvertised)
		}
	}()
}

// awaitDynamicAddresses waits until the dynamic configuration sets advertised.listeners, and this broker tells clients these addresses.
// changed signals each change of that configuration.
func awaitDynamicAddresses(ctx context.Context, id int32, settings *config.Settings, view *cluster.View, changed <-chan struct{}) error {
	setsAddresses := func(e config.Entry) bool {
		return e.Name == "advertised.listeners" && e.Source == kmsg.ConfigSourceDynamicBrokerConfig
	}
	for !slices.ContainsFunc(settings.DescribeBroker(), setsAddresses) {
		if err := async.Wait(ctx, changed); err != nil {
			return err
		}
	}
	_, err := view.Wait(ctx, func(s *cluster.Snapshot) bool {
		self, _ := s.Broker(id)
		isMissing := func(wanted config.Listener) bool {
			known, _ := self.Endpoint(wanted.Name)
			return known.Address() != wanted.Address()
		}
		return !slices.ContainsFunc(settings.Broker().Advertised, isMissing)
	})
	return err
}

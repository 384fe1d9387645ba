package doctor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineMachine looks at the broker with these settings on this machine.
func (r *Report) examineMachine(ctx context.Context, settings *config.Settings) {
	r.examineReadiness(ctx, broker.LocalTransport(settings))
	r.examineKeyStores(settings.Broker())
	r.examineZooKeeper(ctx, settings)
	r.examineOpenFiles(ctx, settings.Broker())
}

func (r *Report) examineKeyStores(b *config.Broker) {
	var found []diagnose.Certificate
	for _, listener := range slices.Sorted(maps.Keys(b.TLS)) {
		certificates, err := stored(b.TLS[listener], "listener "+listener)
		if err != nil {
			r.Problems = append(r.Problems, diagnose.UnusableKeyStore(listener, err))
		}
		found = append(found, certificates...)
	}
	if len(found) > 0 {
		r.add(diagnose.Certificates(time.Now(), found), fmt.Sprintf("%s in the key stores will be valid for weeks.", text.Count(len(found), "certificate")))
	}
}

func (r *Report) examineZooKeeper(ctx context.Context, settings *config.Settings) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	state, err := broker.ExamineZooKeeper(ctx, settings, slog.New(slog.DiscardHandler))
	if errors.Is(err, broker.ErrNotRunning) {
		r.skip("ZooKeeper", err)
		return
	}
	problems := diagnose.ZooKeepers([]diagnose.ZooKeeper{{Broker: settings.Broker().ID, Servers: state.Place, Err: err, Latency: state.Latency}})
	for _, id := range slices.Sorted(maps.Keys(state.Clocks)) {
		problems = append(problems, diagnose.Clock(fmt.Sprintf("broker %d", id), "ZooKeeper", state.Clocks[id])...)
	}
	r.add(diagnose.OpenZooKeeper(state.Open), "")
	r.addOf(settings.Broker().ID, problems, fmt.Sprintf("ZooKeeper responds (%s), and its clock is that of the brokers.", state.Place))
}

package doctor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/control"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// hostReport is what doctor finds on the host of a broker.
type hostReport struct {
	Report
	// possibleDuplicates has the problems that the running broker may report too, when doctor asks it. They are kept apart from
	// Report.Problems, so that Examine can leave out the duplicates.
	possibleDuplicates []diagnose.Problem
}

// addPossibleDuplicates adds the problems of a check. If there are none, it adds the sentence good to the report.
func (h *hostReport) addPossibleDuplicates(problems []diagnose.Problem, good string) {
	if len(problems) == 0 {
		h.Good = append(h.Good, good)
	}
	h.possibleDuplicates = append(h.possibleDuplicates, problems...)
}

// examineHost examines the broker with these settings on this host. The checks run concurrently. If the broker hangs,
// their timeouts then do not add up.
func examineHost(ctx context.Context, settings *config.Settings) (all hostReport) {
	parts := []func(*hostReport){
		func(h *hostReport) { h.examineReadiness(ctx, control.LocalTransport(settings)) },
		func(h *hostReport) { h.examineKeyStores(settings.Broker()) },
		func(h *hostReport) { h.examineZooKeeper(ctx, settings) },
		func(h *hostReport) { h.examineOpenFiles(ctx, settings.Broker()) },
	}
	// AskAll runs each check in its own goroutine. Each check fills its own report, so they need no lock.
	found, _ := admin.AskAll(parts, func(examine func(*hostReport)) (h hostReport, _ error) {
		examine(&h)
		return h, nil
	})
	for _, h := range found {
		all.join(h.Report)
		all.possibleDuplicates = append(all.possibleDuplicates, h.possibleDuplicates...)
	}
	return all
}

// examineKeyStores reports the listeners' key stores that cannot be used, and the certificates that expire soon.
func (r *Report) examineKeyStores(b *config.Broker) {
	var found []diagnose.Certificate
	for _, listener := range slices.Sorted(maps.Keys(b.TLS)) {
		certificates, err := keyStoreCertificates(b.TLS[listener], "listener "+listener)
		if err != nil {
			r.Problems = append(r.Problems, diagnose.UnusableKeyStore(listener, err))
		}
		found = append(found, certificates...)
	}
	if len(found) > 0 {
		good := fmt.Sprintf("%s in the key stores will be valid for weeks.", text.Count(len(found), "certificate"))
		r.add(diagnose.Certificates(time.Now(), found), good)
	}
}

// examineZooKeeper checks that ZooKeeper responds, that the brokers' clocks agree with its clock, and that clients without
// credentials cannot change the users and ACLs in it.
func (h *hostReport) examineZooKeeper(ctx context.Context, settings *config.Settings) {
	state, err := offline.ExamineZooKeeper(ctx, settings, slog.New(slog.DiscardHandler))
	if errors.Is(err, offline.ErrNotRunning) { // ZooKeeper is embedded in the broker, and the broker does not run
		h.skip("ZooKeeper", err)
		return
	}
	location := state.Place
	zooKeeper := diagnose.ZooKeeper{Broker: settings.Broker().ID, Servers: location, Err: err, Latency: state.Latency}
	problems := diagnose.ZooKeepers([]diagnose.ZooKeeper{zooKeeper})
	for _, id := range slices.Sorted(maps.Keys(state.Clocks)) {
		problems = append(problems, diagnose.Clock(fmt.Sprintf("broker %d", id), "ZooKeeper", state.Clocks[id])...)
	}
	unprotectedAddress := state.Open // "" unless clients without credentials can change users or ACLs
	h.Problems = append(h.Problems, diagnose.OpenZooKeeper(unprotectedAddress)...)
	h.addPossibleDuplicates(problems, fmt.Sprintf("ZooKeeper responds (%s), and its clock is that of the brokers.", location))
}

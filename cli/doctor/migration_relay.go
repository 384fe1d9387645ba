package doctor

import (
	"context"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// examineRelays looks at the relay topics, whose pending records Kafka cannot forward.
//
// So relay topics are problems on the way back to Kafka (ToKafka). On the way to Gracchus they only get a remark. They must not
// change the exit code then, because scripts wait for 0 after each broker that they have replaced.
func (m *migration) examineRelays(ctx context.Context, live []zkmeta.BrokerRegistration) {
	if len(m.relays) == 0 {
		if m.cfg.ToKafka {
			m.good("There are no relay topics.")
		}
		return
	}
	if !m.cfg.ToKafka {
		const listed = 5
		names := strings.Join(m.relays[:min(len(m.relays), listed)], ", ")
		if len(m.relays) > listed {
			names += " and more"
		}
		m.good("The cluster has %s: %s. Kafka passes no pending records on, and does not know relay settings. Before you go back to Kafka, "+
			"repeat this check with --to-kafka. %s", text.Count(len(m.relays), "relay topic"), names, diagnose.RelaySteps)
		return
	}
	reports, err := m.relayReports(ctx, live)
	if err != nil {
		m.skip("pending records of relay topics", err)
	}
	const ifNoProblems = ""
	m.add(diagnose.RelaysBeforeKafka(m.relays, reports), ifNoProblems)
}

// relayReports asks the leaders of the relay topics for their status, which includes the number of pending records.
func (m *migration) relayReports(ctx context.Context, live []zkmeta.BrokerRegistration) ([]diagnose.RelayTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	cl, err := m.connect(ctx, live)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	metadata, err := admin.Metadata(ctx, cl, m.relays...)
	if err != nil {
		return nil, err
	}
	return admin.Relays(ctx, admin.TopicQuery{Client: cl.Client, Metadata: metadata})
}

package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A partition's state says since which leader epoch a replica's broker has been gone (zkmeta.Departure). Such a departure becomes void
// when the broker returns. Rewriting all of the broker's partitions then would slow down each start. So the controller only "admits"
// the broker: it stores the new broker epoch in one znode, zkmeta.Admissions. A departure with another broker epoch is void. The states
// in the controller's memory have no void departures.

// loadAdmissions admits the brokers that are live when the term begins. It must run before any state is read.
func (t *term) loadAdmissions(live []zkmeta.LiveBroker) error {
	admissions, err := t.zk.Cluster.Admissions(t.ctx, t.claim.Epoch)
	if err != nil {
		return err
	}
	t.st.admissions = admissions
	return t.admit(live)
}

// admit voids the departures of these brokers. It must run before they get a role.
func (t *term) admit(brokers []zkmeta.LiveBroker) error {
	for _, b := range brokers {
		t.st.admissions.BrokerEpochs[b.ID] = b.Epoch
		for p := range t.st.assigned[b.ID] {
			t.st.dropVoidDepartures(p)
		}
	}
	if len(t.st.admissions.BrokerEpochs) < 2 {
		return nil // a single broker saves the write; without the znode, the next controller treats all departures as void
	}
	return t.fenced.SetAdmissions(t.ctx, t.st.admissions)
}

func (s *state) dropVoidDepartures(p *partition) {
	isVoid := func(d zkmeta.Departure) bool { return d.BrokerEpoch != s.admissions.Last(d.Broker) }
	if slices.ContainsFunc(p.state.Departures, isVoid) {
		p.state.Departures = lists.WithoutFunc(p.state.Departures, isVoid)
	}
}

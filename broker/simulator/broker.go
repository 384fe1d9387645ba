package simulator

import (
	"context"
	"maps"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Broker is a broker with some helpers for tests.
type Broker struct{ *broker.Broker }

// NewBroker builds a broker, and does not start it. A later map of properties overrides an earlier one.
func NewBroker(t testing.TB, env broker.Env, properties ...map[string]string) *Broker {
	t.Helper()
	// A small journal is trimmed all the time, and a crash of a simulated disk copies it.
	smallJournal := map[string]string{"gracchus.log.journal.bytes": "262144"}
	settings, _, err := config.Parse(merged(smallJournal, merged(properties...)))
	if err != nil {
		t.Fatal(err)
	}
	b, err := broker.New(settings, env)
	if err != nil {
		t.Fatal(err)
	}
	return &Broker{b}
}

func merged(properties ...map[string]string) map[string]string {
	all := map[string]string{}
	for _, some := range properties {
		maps.Copy(all, some)
	}
	return all
}

// afterPhase makes the broker call do when a phase of its start has ended. broker/parts.go lists the phases.
func (b *Broker) afterPhase(t testing.TB, phase string, do func()) {
	t.Helper()
	if err := b.AfterPhase(phase, do); err != nil {
		t.Fatal(err)
	}
}

// Stoppable is a *Broker or a *broker.Broker.
type Stoppable interface {
	Stop(context.Context) error
	Failed() <-chan error
}

// Stop stops a broker. The test fails unless the broker stops cleanly, and has not failed before.
func Stop(t testing.TB, b Stoppable) {
	t.Helper()
	if err := b.Stop(context.Background()); err != nil {
		t.Error(err)
	}
	select {
	case err := <-b.Failed():
		t.Errorf("a broker that was stopped reports a failure: %v", err)
	default:
	}
}

// Leads reports whether the broker takes itself for the leader of a partition.
func (b *Broker) Leads(tp protocol.TopicPartition) bool {
	p, err := b.Parts().Replicas.Partition(tp)
	if err != nil {
		return false
	}
	_, leads := p.Leads()
	return leads
}

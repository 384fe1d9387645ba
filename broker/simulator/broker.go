package simulator

import (
	"context"
	"maps"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/internal/inspect"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Broker is a broker whose components a test can reach.
type Broker struct{ *broker.Broker }

// Parts has the components of a broker.
type Parts = inspect.Parts

// NewBroker builds a broker, and does not start it. A later map of properties overrides an earlier one.
func NewBroker(t testing.TB, env broker.Env, properties ...map[string]string) *Broker {
	t.Helper()
	settings, _, err := config.Parse(merged(properties...))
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

// Parts returns the components that the broker has built so far.
func (b *Broker) Parts() Parts { return inspect.PartsOf(b.Broker) }

// afterPhase makes the broker call do when a phase of its start has ended. broker/parts.go lists the phases.
func (b *Broker) afterPhase(t testing.TB, phase string, do func()) {
	t.Helper()
	if err := inspect.AfterPhase(b.Broker, phase, do); err != nil {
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

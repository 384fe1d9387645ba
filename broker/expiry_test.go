package broker_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// When the ZooKeeper session expires, the broker registers again with a new epoch, and is elected
// again. Clients continue after a pause.
func TestSessionExpiryInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		simulator.Produce(t, c, "t", 1, "before")

		p := b.Parts()
		oldEpoch := p.Registration.Epoch()
		controllerEpoch, active := p.Controller.Active()
		if !active {
			t.Fatal("the only broker is not the controller")
		}
		id, password := p.ZK.Session().SessionPassword()
		if err := session.CloseSession(t.Context(), p.ZKConnection.SessionConfig(), id, password); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the broker has registered again", func() bool { return p.Registration.Epoch() != oldEpoch })
		simulator.Produce(t, c, "t", 1, "after")
		if got, want := simulator.Consume(t, h, "t", 0, 2), []string{"before", "after"}; !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
		simulator.CreateTopic(t, c, "u", 1, nil) // takes a controller

		if epoch, active := p.Controller.Active(); !active || epoch != controllerEpoch+1 {
			t.Errorf("controller epoch %d, active %v; want %d and true", epoch, active, controllerEpoch+1)
		}
		live, _, err := p.ZK.Brokers.List(t.Context(), nil)
		if err != nil || len(live) != 1 || live[0].Epoch != p.Registration.Epoch() || live[0].Epoch <= oldEpoch {
			t.Errorf("registered: %+v (%v); want this broker in an epoch above %d", live, err, oldEpoch)
		}
	})
}

// A killed broker leaves its session and registration. The next process closes them instead of
// waiting until they expire.
func TestRestartAfterKillInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		c := h.Client(t)
		simulator.CreateTopic(t, c, "t", 1, nil)
		simulator.Produce(t, c, "t", 1, "before")
		c.Close()
		killed := h.AfterKill(t)
		simulator.Stop(t, b)

		began := time.Now()
		b = killed.Start(t, nil)
		defer simulator.Stop(t, b)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the restart took %v, want less than 1s because the old session is closed", took)
		}
		if got := simulator.Consume(t, killed, "t", 0, 1); !slices.Equal(got, []string{"before"}) {
			t.Errorf("after the restart the topic has %q, want before", got)
		}
	})
}

// A topic that was being deleted when the broker died does not delay the next start.
func TestRestartInTheMiddleOfADeletionInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		c := h.Client(t)
		simulator.CreateTopic(t, c, "doomed", 1, nil)
		simulator.CreateTopic(t, c, "t", 1, nil)
		c.Close()
		// Deletions do not continue from here on.
		if err := b.Parts().Controller.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := b.Parts().ZK.Topics.RequestDeletion(t.Context(), "doomed"); err != nil {
			t.Fatal(err)
		}
		killed := h.AfterKill(t)
		simulator.Stop(t, b)

		began := time.Now()
		b = killed.Start(t, nil)
		defer simulator.Stop(t, b)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the restart took %v, want at most 1s", took)
		}
		poll.Until(t, "only the topic t is left", func() bool {
			names, err := b.Parts().ZK.Topics.List(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			return slices.Equal(names, []string{"t"})
		})
	})
}

// Topics whose znodes are invalid or have no partition do not delay the start.
func TestRestartBesideOddTopicsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		for name, data := range map[string]string{"poison": "nonsense", "hollow": `{"version":1,"partitions":{}}`} {
			if _, err := b.Parts().ZK.Session().Do1(t.Context(), 0, session.Create(zkmeta.TopicPath(name), []byte(data), session.Persistent)); err != nil {
				t.Fatal(err)
			}
		}
		simulator.Stop(t, b)
		began := time.Now()
		b = h.Start(t, nil)
		defer simulator.Stop(t, b)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the restart took %v, want at most 1s", took)
		}
	})
}

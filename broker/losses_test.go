package broker_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// notDurable is the setting, for a topic or a broker, with which a power failure takes acknowledged records.
var notDurable = map[string]string{"gracchus.durable": "false"}

// The reports are in the embedded ZooKeeper here, which loses its power too.
func TestReportsOfLossesSurviveFurtherPowerFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 1))
		h := simulator.NewHost()
		b := h.Start(t, nil)
		c := h.Client(t)
		simulator.CreateTopic(t, c, "t", 1, notDurable)
		const failures = 10
		for range failures {
			simulator.Produce(t, c, "t", 1, "a", "b")
			h = h.AfterPowerLoss(t, rng)
			c.Close()
			simulator.Stop(t, b)
			b = h.Start(t, nil)
			c = h.Client(t)
		}
		defer simulator.Stop(t, b)
		defer c.Close()
		time.Sleep(5 * time.Second)
		reports, err := b.Parts().Losses.List(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		losses := 0
		for _, l := range reports {
			all, _ := l.Count()
			losses += all
			if l.Topic != "t" || l.Cause != replicastatus.PowerFailure {
				t.Errorf("there is the report %+v", l)
			}
		}
		if losses != failures || len(reports) >= failures {
			t.Errorf("%d reports stand for %d losses, want fewer reports for %d", len(reports), losses, failures)
		}
		values := simulator.Scrape(t, b).Values
		const metric = "gracchus_unacknowledged_losses"
		if got := values[metric+`{certainty="certain"}`] + values[metric+`{certainty="possible"}`]; got != failures {
			t.Errorf("the metric counts %v losses", got)
		}
	})
}

package fetch

import (
	"testing"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/config"
)

func TestSessionSlotsCountOnlyIfSet(t *testing.T) {
	for slots, want := range map[string]int{"": AnySessions, "0": 0, "1000": 1000} {
		given := map[string]string{"zookeeper.connect": "embedded"}
		if slots != "" {
			given["max.incremental.fetch.session.cache.slots"] = slots
		}
		settings, _, err := config.Parse(given)
		if err != nil {
			t.Fatal(err)
		}
		if got := Limits(settings.Broker().Fetch, sizing.Of(0, 2)).ClientSessions; got != want {
			t.Errorf("slots %q: %d sessions, want %d", slots, got, want)
		}
	}
}

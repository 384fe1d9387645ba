package fetch

import (
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/config"
)

// Limits returns the limits of fetch sessions, and of fetches that wait for records. Most of them follow from the size of the
// host.
func Limits(settings config.Fetch, sizes sizing.Host) Config {
	limits := Config{
		ClientSessions:       AnySessions, // no limit on their number, only on their memory
		ClientSessionBytes:   sizes.ClientSessionBytes(),
		FollowerSessionBytes: sizes.FollowerSessionBytes(),
		WaitingBytes:         sizes.WaitingFetchBytes(),
		LightWaitBytes:       sizes.LightWaitBytes(),
		WorkSlots:            sizes.LargeFetchesAtOnce(), // how many large responses of fetches that have waited are built at a time
	}
	if settings.MaxSessionsGiven { // the operator has set the limit; Kafka's default for it is ignored
		limits.ClientSessions = int(settings.MaxSessions)
	}
	return limits
}

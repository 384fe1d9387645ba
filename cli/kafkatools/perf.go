package kafkatools

import (
	"cmp"
	"fmt"
	"time"
)

// javaTuning are the properties that people vary between runs, and that the client of these commands lacks.
var javaTuning = []string{
	"batch.size", "buffer.memory", "linger.ms", "max.in.flight.requests.per.connection",
	"fetch.max.bytes", "fetch.max.wait.ms", "fetch.min.bytes", "max.partition.fetch.bytes", "max.poll.records",
}

// perfProperties returns the properties of the client, with Kafka's default for client.id. It warns of the tuning that has no effect,
// because a user would otherwise take it for the cause of the differences between runs.
func perfProperties(c *call, clientID string) (map[string]string, error) {
	properties, err := c.clientProperties()
	if err != nil {
		return nil, err
	}
	properties["client.id"] = cmp.Or(properties["client.id"], clientID)
	const warning = "%s has no effect, because the client is franz-go and not Java's"
	for _, name := range javaTuning {
		if properties[name] != "" {
			c.warn(fmt.Sprintf(warning, name))
		}
	}
	for _, option := range c.given("print-metrics", "fetch-size", "socket-buffer-size", "threads", "num-fetch-threads") {
		c.warn(fmt.Sprintf(warning, "--"+option))
	}
	return properties, nil
}

func reportingInterval(c *call) (time.Duration, error) {
	ms, err := c.positive("reporting-interval", 5000)
	return millis(ms), err
}

// traffic counts records since a time.
type traffic struct {
	since          time.Time
	records, bytes int64
}

func (t *traffic) add(bytes int) {
	t.records++
	t.bytes += int64(bytes)
}

// megabytes uses Kafka's unit: its MB has 2^20 bytes.
func (t *traffic) megabytes() float64 { return float64(t.bytes) / (1 << 20) }

// rates returns the records and the megabytes per second. The time counts as at least a millisecond, so that both are finite.
func (t *traffic) rates(elapsed time.Duration) (records, megabytes float64) {
	seconds := max(elapsed, time.Millisecond).Seconds()
	return float64(t.records) / seconds, t.megabytes() / seconds
}

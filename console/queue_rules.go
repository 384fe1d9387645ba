package console

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// queueRule is a setting of a queue as the queue's page shows it, such as {"Order", "By key"}.
type queueRule struct{ Name, Value string }

// deliveryRules describes the settings that decide which of the queue's consumers gets which record. settings has the queue's
// configuration by name. The result is nil if the broker has not reported these settings.
func deliveryRules(settings map[string]string) []queueRule {
	if _, known := settings[groupconfig.Order]; !known {
		return nil
	}
	prefetch := settings[groupconfig.Prefetch]
	order := "None"
	ttl := "No limit"
	switch prefetch {
	case "", "none":
		prefetch = "As the client asks"
	case "auto":
		prefetch = "Automatic"
	}
	if settings[groupconfig.Order] == "key" {
		order = "By key"
	}
	if settings[groupconfig.MessageTTL] != "0" {
		ttl = spansText(settings[groupconfig.MessageTTL])
	}
	priority := cmp.Or(strings.ReplaceAll(settings[groupconfig.TopicPriority], ",", ", "), "None")
	return []queueRule{{"Prefetch", prefetch}, {"Order", order}, {"Topic priority", priority}, {"Time to live", ttl}}
}

// queueRules describes what a queue does with a record that fails: how long it stays locked to a consumer, and when and how
// often it is delivered again. settings is nil if the queue's configuration is unknown.
func queueRules(settings map[string]string) []queueRule {
	if settings == nil {
		return nil
	}
	lock := spansText(settings[groupconfig.LockDuration])
	retry := "At once"
	if settings[groupconfig.Lock] == "session" {
		lock = "While the worker lives"
	}
	if waits := spansText(settings[groupconfig.RetryBackoff]); waits != "" {
		retry = "After " + waits
	}
	return []queueRule{{"Lock", lock}, {"Retries", retry}, {"Deliveries at most", settings[groupconfig.DeliveryLimit]}}
}

// spansText formats a comma-separated list of milliseconds as readable durations. It skips entries that are not numbers.
func spansText(list string) string {
	var all []string
	for text := range strings.SplitSeq(list, ",") {
		if ms, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil {
			all = append(all, formatDuration(time.Duration(ms)*time.Millisecond))
		}
	}
	return strings.Join(all, ", ")
}

package dynconfig

import "strings"

// IsTiered reports whether the overrides of a topic switch on Kafka's tiered storage (KIP-405).
func IsTiered(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides["remote.storage.enable"]), "true")
}

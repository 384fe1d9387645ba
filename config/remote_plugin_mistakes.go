package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// This file finds mistakes in the properties of Kafka's two plugins for tiered storage. Such a name is a configurable prefix and a key,
// as in "rsm.config." and "chunk.size".

// reportPlugin adds a plugin's property to r, the report for the log, if it is ignored or unknown.
func (b *Broker) reportPlugin(r *Report, name string, v values) (isForPlugin bool) {
	if support, known := pluginStatus(name, v); known {
		tieringOff := b.Remote == nil
		if support == noEffect || tieringOff {
			r.Ignored = append(r.Ignored, name)
		}
		return true
	}
	meant, isMisspelled := misspelledPluginProperty(name, v)
	if isMisspelled {
		r.Unknown = append(r.Unknown, name)
		r.Warnings = append(r.Warnings, name+" has no effect; "+nameAdvice(meant))
	}
	return isMisspelled
}

// misspelledPluginProperty reports whether a property is unknown, but seems to be for one of the plugins. It also returns the
// property that is probably meant, or "".
func misspelledPluginProperty(name string, v values) (meant string, isMisspelled bool) {
	_, isPluginProperty := pluginStatus(name, v)
	hasDefinition := definitionOf(baseProperty(name)) != nil // as a property of the broker itself, or of one listener
	if isPluginProperty || hasDefinition {
		return "", false
	}
	storage, metadata := storagePlugin(v), metadataPlugin(v)
	hasUsualPrefix := strings.HasPrefix(name, "rsm.") || strings.HasPrefix(name, "rlmm.") // whichever prefixes are configured
	hasUsualOrStoragePrefix := hasUsualPrefix || strings.HasPrefix(name, storage.prefix)
	if meant = storage.similarProperty(name, hasUsualOrStoragePrefix); meant != "" {
		return meant, true
	}
	hasAnyPrefix := hasUsualOrStoragePrefix || strings.HasPrefix(name, metadata.prefix)
	if meant = metadata.similarProperty(name, hasAnyPrefix); meant != "" {
		return meant, true
	}
	return "", hasAnyPrefix
}

// similarProperty returns the plugin's property for which name is probably a mistake, or "". hasPluginPrefix says that name begins
// like a property of some plugin. The examples below are mistakes for rsm.config.chunk.size.
func (p plugin) similarProperty(name string, hasPluginPrefix bool) string {
	key, hasRightPrefix := strings.CutPrefix(name, p.prefix)
	for i := range p.table.rows {
		knownKey := p.table.rows[i].name
		lacksPrefix := name == knownKey                                            // chunk.size
		hasWrongPrefix := hasPluginPrefix && strings.HasSuffix(name, "."+knownKey) // rsm.chunk.size
		lacksStartOfKey := hasRightPrefix && strings.HasSuffix(knownKey, "."+key)  // rsm.config.size
		hasTypo := properties.Near(name, p.prefix+knownKey)
		if lacksPrefix || hasWrongPrefix || lacksStartOfKey || hasTypo {
			return p.prefix + knownKey
		}
	}
	return ""
}

func nameAdvice(meant string) string {
	if meant == "" {
		return "correct its name, or remove it"
	}
	return "write " + meant
}

// criticalWords are parts of the keys about encryption, credentials, or where data goes. A property with such a word is
// "critical": it is safer to refuse it than to ignore it.
var criticalWords = []string{
	"crypt", "kms", ".sse", "key", "credential", "secret", "token", "password", "role", "profile", "cert", "ssl", "tls",
	"proxy", "backend", "bucket", "endpoint", "region", "prefix", "root", "format",
}

func isCritical(name string) bool {
	return slices.ContainsFunc(criticalWords, func(word string) bool { return strings.Contains(strings.ToLower(name), word) })
}

func checkCriticalProperties(v values, given map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if err := checkCriticalProperty(name, given[name], v); err != nil {
			return err
		}
	}
	return nil
}

// checkCriticalProperty refuses a critical property that the broker cannot obey: one that it does not
// know, or one whose value still contains a reference ${...}, because no config provider has replaced it.
func checkCriticalProperty(name, value string, v values) error {
	support, _ := pluginStatus(name, v)
	isObeyed := support == effective
	// remoteURLProperty is a short form of several critical properties, such as the bucket.
	mustBeResolved := (isObeyed && isCritical(name)) || name == remoteURLProperty
	if mustBeResolved && referencePattern.MatchString(value) {
		return fmt.Errorf("%s: its reference ${...} has no value; check %s, and the variable or file that the reference names",
			name, providersProperty)
	}
	if meant, isMisspelled := misspelledPluginProperty(name, v); isMisspelled && (isCritical(name) || isCritical(meant)) {
		return fmt.Errorf("%s: Gracchus does not know this property, and does not ignore it, "+
			"because it seems to concern encryption, credentials or where data goes; %s",
			name, nameAdvice(meant))
	}
	return nil
}

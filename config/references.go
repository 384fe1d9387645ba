package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A value can refer to one that is kept elsewhere, as in ${provider:key}. config.providers lists the names of the providers
// (providers.go), and config.providers.<name>.class has the class of each. Without config.providers, a reference has no special
// meaning.

const providersProperty = "config.providers"

// referencePattern matches ${provider:key} and ${provider:path:key}. Its groups are the provider, the optional path, and the key. The
// first two end at the first colon, so only the key can have colons.
var referencePattern = regexp.MustCompile(`\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`)

// resolve returns the properties with their references replaced. If a key does not exist, the
// reference stays as it is, as in Kafka, and resolve returns a warning.
func resolve(given map[string]string) (resolved map[string]string, warnings []string, err error) {
	providers, err := providersOf(given)
	if err != nil {
		return nil, nil, err
	}
	resolved = maps.Clone(given)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value, missing, err := replaceReferences(given[name], providers)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
		resolved[name] = value
		if len(missing) == 0 {
			continue
		}
		warning := name + ": " + strings.Join(missing, "; ")
		// In log.dirs a warning is not enough: the broker would start with a new, empty directory in place of its data.
		meantAsReference := len(providers) > 0
		if meantAsReference && isDirectories(name) && slices.ContainsFunc(splitNonEmpty(value), isNewDirectory) {
			return nil, nil, errors.New(warning + ". The broker would create an empty directory with this name")
		}
		warnings = append(warnings, warning+". The broker uses the text as it is")
	}
	return resolved, warnings, nil
}

// isNewDirectory reports whether the name of a log directory has a reference that was not replaced,
// and the directory does not exist.
func isNewDirectory(dir string) bool { return referencePattern.MatchString(dir) && !exists(dir) }

// replaceReferences returns a value with its references replaced, and the reasons why some were
// not. It does not replace references inside of the values that it inserts.
func replaceReferences(value string, providers map[string]provider) (replaced string, missing []string, err error) {
	var b strings.Builder
	end := 0 // the end of the previous reference in value
	for _, m := range referencePattern.FindAllStringSubmatchIndex(value, -1) {
		// group returns a group of the match: 0 is the whole reference, 1 the provider, 2 the path
		// and 3 the key. m has the start and the end of each group, which are −1 if the path is missing.
		group := func(i int) string {
			if m[2*i] < 0 {
				return ""
			}
			return value[m[2*i]:m[2*i+1]]
		}
		b.WriteString(value[end:m[0]])
		end = m[1]
		var text string
		var reason string // why the reference has no value; "" if it has one
		var err error
		if len(providers) == 0 {
			reason = "config.providers is not set"
		} else {
			p := providers[group(1)]
			if p == nil {
				p = unknownProvider{name: group(1)}
			}
			text, reason, err = p.get(group(2), group(3))
		}
		if err != nil {
			return "", nil, fmt.Errorf("%s cannot be replaced: %w", group(0), err)
		}
		if reason != "" {
			missing = append(missing, group(0)+" has no value, because "+reason)
			text = group(0)
		}
		b.WriteString(text)
	}
	return b.String() + value[end:], missing, nil
}

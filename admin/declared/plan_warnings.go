package declared

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// A file often makes the same change to many topics or queues. This file turns their warnings into one.

// maxRepetitions is how many resources can each have their own line for the same warning.
const maxRepetitions = 3

// warningKey identifies the warnings that differ only in the name of their resource.
type warningKey struct{ kind, withoutName string }

type repetitions struct {
	indexes []int    // in Plan.Warnings
	names   []string // of their resources
}

// warnAbout adds warnings about one resource. kind is a word such as "topic".
func (p *planner) warnAbout(kind, name string, warnings ...string) {
	for _, warning := range warnings {
		key := warningKey{kind, withoutWord(warning, name)}
		r := p.repeated[key]
		p.repeated[key] = repetitions{indexes: append(r.indexes, len(p.Warnings)), names: append(r.names, name)}
		p.Warnings = append(p.Warnings, warning)
	}
}

// mergeRepetitions keeps only the first of many equal warnings, and names the other resources in it.
func (p *planner) mergeRepetitions() {
	for key, r := range p.repeated {
		if len(r.names) <= maxRepetitions {
			continue
		}
		others := r.names[1:]
		p.Warnings[r.indexes[0]] += "; the same holds for " + text.Count(len(others), "more "+key.kind) + ": " + text.List(others, maxNames)
		for _, i := range r.indexes[1:] {
			p.Warnings[i] = ""
		}
	}
	p.Warnings = slices.DeleteFunc(p.Warnings, func(warning string) bool { return warning == "" })
}

// withoutWord replaces a word of a sentence, wherever it stands alone.
func withoutWord(sentence, word string) string {
	words := strings.Split(sentence, " ")
	for i, w := range words {
		if strings.TrimRight(w, ",;:") == word {
			words[i] = "\x00" + w[len(word):]
		}
	}
	return strings.Join(words, " ")
}

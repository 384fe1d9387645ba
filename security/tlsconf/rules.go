package tlsconf

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
	"github.com/gracchus-mq/gracchus/security/internal/javaregexp"
)

// rules are the parsed ssl.principal.mapping.rules. They turn the subject of a client's certificate into a user name. For example,
// RULE:^CN=(.*?),.*$/$1/L turns "CN=Alice,O=Shop" into "alice". If rules is nil, a subject stays as it is.
type rules []rule

// rule changes a subject that it matches as a whole. The zero value is DEFAULT, which matches every
// subject and changes nothing.
type rule struct {
	pattern     *regexp.Regexp
	whole       *regexp.Regexp // matches if pattern matches the whole subject
	replacement javaregexp.Template
	letters     func(string) string // to lower or upper case, nil if they stay
}

// rulePattern matches a well-formed rule: DEFAULT, or RULE:pattern/replacement/ and an optional L or U. (\\.|[^\\/])* is any text up
// to the next slash that is not escaped.
const rulePattern = `(DEFAULT)|RULE:((\\.|[^\\/])*)/((\\.|[^\\/])*)/([LU]?)`

// entryPattern also matches a RULE with stray text behind it, or any other text, so that a malformed rule is found and reported.
const entryPattern = rulePattern + `.*?|(.*?)`

var (
	// ruleSplitter finds each entry of a list, up to its comma. Group 1 is the entry. The expression is that of Kafka, so that lists
	// with commas, slashes and spaces are split in the same way.
	ruleSplitter = lazyregexp.New(`\s*(` + entryPattern + `)\s*(,\s*|$)`)
	// ruleParser takes one entry apart. It matches only a well-formed rule.
	ruleParser = lazyregexp.New(`^(?:` + rulePattern + `)$`)
)

// The groups of ruleParser.
const (
	defaultGroup     = 1
	patternGroup     = 2
	replacementGroup = 4
	lettersGroup     = 6 // L, U or nothing
)

func parseRules(text string) (rules, error) {
	if text == "" {
		return nil, nil
	}
	all := rules{} // not nil, which would accept every subject: as in Kafka, a list such as "," accepts none
	for _, found := range ruleSplitter().FindAllStringSubmatch(strings.TrimSpace(text), -1) {
		one := found[1]
		m := ruleParser().FindStringSubmatch(one)
		switch {
		case one == "":
		case m == nil:
			return nil, fmt.Errorf("%q is not a rule: write DEFAULT or RULE:pattern/replacement/, then nothing, L or U", one)
		case m[defaultGroup] != "":
			all = append(all, rule{})
		default:
			r, err := newRule(m[patternGroup], m[replacementGroup], m[lettersGroup])
			if err != nil {
				return nil, fmt.Errorf("%q: %w", one, err)
			}
			all = append(all, r)
		}
	}
	return all, nil
}

func newRule(pattern, replacement, letters string) (r rule, err error) {
	if r.pattern, err = javaregexp.Compile(pattern); err != nil {
		return r, err
	}
	if r.whole, err = javaregexp.CompileWhole(pattern); err != nil {
		return r, err
	}
	switch letters {
	case "L":
		r.letters = strings.ToLower
	case "U":
		r.letters = strings.ToUpper
	}
	r.replacement, err = javaregexp.ParseTemplate(r.pattern, escapeMissingGroups(replacement, r.pattern.NumSubexp()))
	return r, err
}

// escapeOrGroup matches a reference to a group, such as $1. It also matches an escaped character, so that \$1 is skipped.
var escapeOrGroup = lazyregexp.New(`\\.|\$[0-9]`)

// escapeMissingGroups turns a reference to a group that the pattern lacks into ordinary text: with two groups, $3 becomes \$3.
// Like Kafka, it does so only if the pattern has groups at all.
func escapeMissingGroups(replacement string, groups int) string {
	return escapeOrGroup().ReplaceAllStringFunc(replacement, func(s string) string {
		if s[0] == '$' && groups > 0 && int(s[1]-'0') > groups {
			return `\` + s
		}
		return s
	})
}

func (rs rules) apply(subject string) (name string, ok bool) {
	if rs == nil {
		return subject, true
	}
	for _, r := range rs {
		if r.pattern == nil { // DEFAULT
			return subject, true
		}
		if r.whole.MatchString(subject) {
			return r.replace(subject), true
		}
	}
	return "", false
}

// replace replaces every match of the pattern, as Kafka does with Java's replaceAll. Although the pattern can match the whole
// subject, a search may find shorter matches, and several of them. For example, a+? matches "aa" twice.
func (r rule) replace(subject string) string {
	const everyMatch = true
	name := r.replacement.Replace(r.pattern, subject, everyMatch)
	if r.letters != nil {
		return r.letters(name)
	}
	return name
}

package kerberos

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
	"github.com/gracchus-mq/gracchus/security/internal/javaregexp"
)

// rules is the parsed value of sasl.kerberos.principal.to.local.rules. The rules turn the names of principals into the short names
// that ACLs use.
type rules struct {
	defaultRealm string
	rules        []rule
}

// rule is DEFAULT, or RULE:[components:format](match)s/from/to/g followed by /L or /U. The parts after the square brackets are optional.
//
// A principal such as kafka/host1@EXAMPLE.COM has components (kafka and host1) and a realm. DEFAULT returns the first component of
// a principal in the default realm. A RULE applies to principals with the given number of components. It fills in format, tests the
// result with match, replaces the expression "from" by the text "to", and changes the case. In format, $0 is the realm and $1 the
// first component. For example, RULE:[2:$1@$0](kafka@.*)s/@.*// turns the principal above into kafka@EXAMPLE.COM, and then into kafka.
type rule struct {
	text       string
	isDefault  bool
	components int
	format     string
	match      *regexp.Regexp // nil: every name
	from       *regexp.Regexp // nil: no replacement
	to         javaregexp.Template
	all        bool
	changeCase func(string) string
}

// ruleSyntax matches a rule. The constants below number its groups.
var ruleSyntax = lazyregexp.New(`^(?:(DEFAULT)|RULE:` +
	`\[(\d*):([^\]]*)\]` + // [components:format]
	`(?:\(([^)]*)\))?` + // (match)
	`(?:s/([^/]*)/([^/]*)/(g)?)?` + // s/from/to/g
	`/?(L|U)?)$`)

const (
	ruleGroupDefault = iota + 1
	ruleGroupComponents
	ruleGroupFormat
	ruleGroupMatch
	ruleGroupFrom
	ruleGroupTo
	ruleGroupAll
	ruleGroupCase
)

// parseRules parses rules. nil means DEFAULT. As in Kafka, an empty list matches no principal.
func parseRules(defaultRealm string, texts []string) (rules, error) {
	if texts == nil {
		texts = []string{"DEFAULT"}
	}
	all := rules{defaultRealm: defaultRealm}
	for _, text := range texts {
		r, err := parseRule(text)
		if err != nil {
			return rules{}, fmt.Errorf("rule %q: %w", text, err)
		}
		all.rules = append(all.rules, r)
	}
	return all, nil
}

func parseRule(text string) (r rule, err error) {
	at := ruleSyntax().FindStringSubmatchIndex(text)
	if at == nil {
		return r, fmt.Errorf("write DEFAULT or RULE:[1:$1](expression)s/expression/replacement/")
	}
	// part returns the text of group i, or false if the rule lacks it. at has the start and end of each group, or -1.
	part := func(i int) (s string, ok bool) {
		if at[2*i] < 0 {
			return "", false
		}
		return text[at[2*i]:at[2*i+1]], true
	}
	r.text = text
	_, r.isDefault = part(ruleGroupDefault)
	if r.isDefault {
		return r, nil
	}
	components, _ := part(ruleGroupComponents)
	count, err := strconv.ParseUint(components, 10, 16)
	if err != nil {
		return r, errors.New("write the number of components before the colon; it is at most 65535")
	}
	r.components = int(count)
	r.format, _ = part(ruleGroupFormat)
	// A trial with an empty realm and empty components finds a $n in the format that is out of range.
	if _, err := r.fill(make([]string, r.components+1)); err != nil {
		return r, err
	}
	if match, ok := part(ruleGroupMatch); ok {
		if r.match, err = javaregexp.CompileWhole(match); err != nil {
			return r, err
		}
	}
	if from, ok := part(ruleGroupFrom); ok {
		if r.from, err = javaregexp.Compile(from); err != nil {
			return r, err
		}
		to, _ := part(ruleGroupTo)
		if r.to, err = javaregexp.ParseTemplate(r.from, to); err != nil {
			return r, err
		}
		_, r.all = part(ruleGroupAll)
	}
	switch letters, _ := part(ruleGroupCase); letters {
	case "L":
		r.changeCase = strings.ToLower
	case "U":
		r.changeCase = strings.ToUpper
	}
	return r, nil
}

// fill returns the rule's format with each $n replaced by parts[n]. parts has the realm, followed by the components.
func (r *rule) fill(parts []string) (string, error) {
	var b strings.Builder
	rest := r.format
	for {
		before, after, found := strings.Cut(rest, "$")
		b.WriteString(before)
		if !found {
			return b.String(), nil
		}
		digits := len(after) - len(strings.TrimLeft(after, "0123456789"))
		n, err := strconv.Atoi(after[:digits])
		if err != nil || n >= len(parts) {
			return "", fmt.Errorf("$%s in the brackets stands for nothing: $0 is the realm, and $1 to $%d are the components",
				after[:digits], len(parts)-1)
		}
		b.WriteString(parts[n])
		rest = after[digits:]
	}
}

// shortName returns the short name of a principal, from the first rule that matches. It returns an error if no rule matches, or
// if the result of a RULE still has a / or an @.
func (rs rules) shortName(n principal) (string, error) {
	parts := append([]string{n.Realm}, n.components()...)
	for i := range rs.rules {
		short, ok, err := rs.rules[i].apply(parts, rs.defaultRealm)
		if err != nil {
			return "", fmt.Errorf("principal %s: %w", n, err)
		}
		if ok {
			return short, nil
		}
	}
	return "", fmt.Errorf("principal %s: no rule of sasl.kerberos.principal.to.local.rules matches", n)
}

// apply returns the short name for parts, which has the realm followed by the components. ok is false if the rule does not match.
func (r *rule) apply(parts []string, defaultRealm string) (short string, ok bool, err error) {
	if r.isDefault {
		realm, firstComponent := parts[0], parts[1]
		return firstComponent, realm == defaultRealm, nil
	}
	if len(parts)-1 != r.components {
		return "", false, nil
	}
	if short, err = r.fill(parts); err != nil {
		return "", false, err
	}
	if r.match != nil && !r.match.MatchString(short) {
		return "", false, nil
	}
	if r.from != nil {
		short = r.to.Replace(r.from, short, r.all)
	}
	if strings.ContainsAny(short, "/@") {
		return "", false, fmt.Errorf("rule %s of sasl.kerberos.principal.to.local.rules gives %q, and a short name has no / and no @", r.text, short)
	}
	if r.changeCase != nil {
		short = r.changeCase(short)
	}
	return short, true, nil
}

package relayconfig

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// Condition decides whether a record of a relay topic takes a route, and so is forwarded to the route's target topic.
//
// Its text is alternatives separated by "|", of which one must match. An alternative is terms separated by "&", which must all
// match. A term is NAME:PATTERN for a header, or PATTERN for the routing key: the header relay.key, or else the record's key.
// In a pattern, dots separate words, * stands for one word, and # for any number of words. An example:
//
//	order.*.eu & priority:high | alarm.#
type Condition struct {
	text         string
	alternatives [][]term
}

type term struct {
	header  string // "" for the routing key
	pattern pattern
}

// ParseCondition parses the value of a route. The error is a sentence for the user.
func ParseCondition(text string) (Condition, error) {
	c := Condition{text: strings.TrimSpace(text)}
	for alternative := range strings.SplitSeq(text, "|") {
		var terms []term
		for part := range strings.SplitSeq(alternative, "&") {
			t, err := parseTerm(strings.TrimSpace(part))
			if err != nil {
				return Condition{}, err
			}
			terms = append(terms, t)
		}
		c.alternatives = append(c.alternatives, terms)
	}
	return c, nil
}

func parseTerm(text string) (t term, err error) {
	if text == "" {
		return t, errors.New("a term is empty; write # to match every record")
	}
	if name, rest, isHeader := strings.Cut(text, ":"); isHeader {
		if name == "" {
			return t, fmt.Errorf("%.100q has no header name before the colon; write %%3A for a colon in a routing key", text)
		}
		t.header, err = unescape(name)
		if err != nil {
			return t, err
		}
		text = rest
	}
	t.pattern, err = parsePattern(text)
	return t, err
}

// unescape decodes escapes such as %3A, with which a text can have the characters that conditions use as separators.
func unescape(text string) (string, error) {
	plain, err := url.PathUnescape(text)
	if err != nil {
		return "", fmt.Errorf("%.100q has a %% without two hexadecimal digits; write %%25 for a percent sign", text)
	}
	return plain, nil
}

// String returns the condition as the user wrote it.
func (c Condition) String() string { return c.text }

// Matches reports whether the record meets the condition.
func (c Condition) Matches(r *Subject) bool {
alternatives:
	for _, terms := range c.alternatives {
		for i := range terms {
			v := r.value(terms[i].header) // nil if the record lacks the header
			if v == nil || !terms[i].pattern.matches(v) {
				continue alternatives
			}
		}
		return true
	}
	return false
}

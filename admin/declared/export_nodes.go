package declared

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file builds the YAML nodes of the file that gracchus apply --export prints. Users may paste that file into the values
// of the Helm chart, so Helm must read each value unchanged too.

func newMap() *yaml.Node { return &yaml.Node{Kind: yaml.MappingNode} }

func put(m *yaml.Node, key string, value *yaml.Node) {
	m.Content = append(m.Content, newText(key), value)
}

func putUnlessEmpty(m *yaml.Node, key string, value *yaml.Node) {
	if len(value.Content) > 0 {
		put(m, key, value)
	}
}

// newText returns a node for a string. It quotes words such as "yes", which Helm would read as booleans because it uses YAML
// 1.1. It also quotes "<<", which is YAML's merge key, and strings with unprintable characters, which need escapes.
func newText(value string) *yaml.Node {
	n := &yaml.Node{}
	n.SetString(value)
	isSpecial := slices.Contains([]string{"y", "n", "yes", "no", "on", "off", "<<"}, strings.ToLower(value))
	if isSpecial || strings.ContainsFunc(value, func(r rune) bool { return !strconv.IsPrint(r) }) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// newValue is like newText, but writes booleans and integers without quotes. An integer of more than 53 bits stays a string,
// because Helm would round it.
func newValue(value string) *yaml.Node {
	n, err := strconv.ParseInt(value, 10, 53)
	isInteger := err == nil && strconv.FormatInt(n, 10) == value // "007" and "+7" stay strings, to keep their spelling
	if isInteger || value == "true" || value == "false" {
		return &yaml.Node{Kind: yaml.ScalarNode, Value: value}
	}
	return newText(value)
}

func newWords(words []string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, word := range words {
		n.Content = append(n.Content, newText(word))
	}
	return n
}

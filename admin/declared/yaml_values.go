package declared

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// reader reads the values of a document, and collects the errors. A method that finds a wrong value records an error, and the
// reading goes on. The methods' parameter "what" is the name of the value, for the error message.
type reader struct {
	file *File
	errs []error
}

func (r *reader) fail(n *yaml.Node, format string, args ...any) {
	if len(r.errs) < maxErrors {
		r.errs = append(r.errs, r.file.errorf(n.Line, format, args...))
	}
}

func (r *reader) wrongType(n *yaml.Node, what, wanted string) {
	found := fmt.Sprintf("%.100s", n.Value)
	switch {
	case isNull(n):
		found = "an empty value"
	case n.Kind == yaml.MappingNode:
		found = "a map"
	case n.Kind == yaml.SequenceNode:
		found = "a list"
	case n.Tag == "!!str":
		found = "the text " + strconv.Quote(found)
	}
	r.fail(n, "%s takes %s, not %s", what, wanted, found)
}

type entry struct{ key, value *yaml.Node }

// entries returns the entries of a map. The entries that a merge key (<<) brings in come last, and only if the map does not
// have their key.
func (r *reader) entries(n *yaml.Node, what string) (all []entry) {
	if isNull(n) {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		r.wrongType(n, what, "a map of names and values")
		return nil
	}
	var inherited []entry
	lines := map[string]int{}                      // the keys so far, with their line numbers
	for pair := range slices.Chunk(n.Content, 2) { // keys and values alternate
		key, value := pair[0], pair[1]
		first, repeated := lines[key.Value]
		switch {
		case key.Kind != yaml.ScalarNode || key.Value == "":
			r.wrongType(key, "a key in "+what, "a name")
		case repeated:
			r.fail(key, "%.300s stands twice in %s; the first is in line %d", key.Value, what, first)
		case key.Tag == "!!merge":
			for _, source := range itemsOf(value) {
				inherited = append(inherited, r.entries(source, what)...)
			}
		default:
			all = append(all, entry{key, value})
		}
		lines[key.Value] = key.Line
	}
	for _, e := range inherited {
		if _, own := lines[e.key.Value]; !own {
			all = append(all, e)
			lines[e.key.Value] = e.key.Line
		}
	}
	return all
}

// fields returns the values of a map by key. A key that is not in the list "known" is an error.
func (r *reader) fields(n *yaml.Node, what string, known ...string) map[string]*yaml.Node {
	fields := map[string]*yaml.Node{}
	for _, e := range r.entries(n, what) {
		if slices.Contains(known, e.key.Value) {
			fields[e.key.Value] = e.value
		} else {
			r.fail(e.key, "%s has no key %.100q; it takes %s", what, e.key.Value, strings.Join(known, ", "))
		}
	}
	return fields
}

// itemsOf returns the items of a list. Any other value stands for a list with one item.
func itemsOf(n *yaml.Node) []*yaml.Node {
	switch {
	case n == nil:
		return nil
	case n.Kind == yaml.SequenceNode:
		return n.Content
	}
	return []*yaml.Node{n}
}

func (r *reader) list(n *yaml.Node, what string) []*yaml.Node {
	if n.Kind != yaml.SequenceNode {
		r.wrongType(n, what, "a list, or [] for none")
		return nil
	}
	return n.Content
}

// text returns a value as it was written, so 1.10 keeps its zero.
func (r *reader) text(n *yaml.Node, what string) (value string, ok bool) {
	if n.Kind != yaml.ScalarNode || isNull(n) {
		r.wrongType(n, what, "a text or a number")
		return "", false
	}
	return n.Value, true
}

// name is like the method text, but refuses an empty string.
func (r *reader) name(n *yaml.Node, what string) string {
	name, ok := r.text(n, what)
	if ok && name == "" {
		r.wrongType(n, what, "a name")
	}
	return name
}

// count returns a positive number, or 0 if the value is missing.
func (r *reader) count(n *yaml.Node, what string, most int) int {
	if n == nil {
		return 0
	}
	count, _ := strconv.Atoi(n.Value)
	isPlainDecimal := n.Tag == "!!int" && strconv.Itoa(count) == n.Value // unlike 010 or 0x10, which YAML also takes as integers
	if !isPlainDecimal || count < 1 || count > most {
		r.wrongType(n, what, fmt.Sprintf("a number from 1 to %d", most))
		return 0
	}
	return count
}

// flag returns a boolean value, or false if the value is missing.
func (r *reader) flag(n *yaml.Node, what string) bool {
	if n == nil {
		return false
	}
	if n.Tag != "!!bool" {
		r.wrongType(n, what, "true or false")
	}
	return strings.EqualFold(n.Value, "true")
}

package declared

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// entriesPerPart is how many topics, ACLs or other entries are encoded together.
const entriesPerPart = 100

// partWriter writes a large YAML file in parts of entriesPerPart entries, to limit the memory. Each part is encoded as a
// document of its own, and parsed again as a check.
//
// A part can begin with keys that the previous part has already written. If that part ended among Alice's ACLs, the next one is:
//
//	acls:            # repeated
//	  User:alice:    # repeated
//	    - ...
//	  User:bob:
//	    - ...
//
// The lines of the repeated keys are removed, so the output equals that of one large tree.
type partWriter struct {
	ctx context.Context // for reports of progress

	root     *yaml.Node // the tree of the part that is being filled
	entries  int        // the number of entries in all parts
	lastKeys []string   // the path of keys to the last entry
	// repeatedKeys counts the nested keys at the beginning of root that the previous part has already written. Each takes one line.
	repeatedKeys int

	out       bytes.Buffer
	lineCount int     // the number of lines in out
	err       error   // the errors of the YAML encoder
	mistakes  []error // the errors that Parse would find in the file; Export turns them into a warning
	// referrers collects the entries that refer to topics: queues and relay topics. The topics referred to can be in other parts,
	// so Export checks these references at the end.
	referrers *File
}

func newPartWriter(ctx context.Context) *partWriter {
	return &partWriter{ctx: ctx, root: newMap(), referrers: newFile("the file")}
}

func (w *partWriter) addEntry(section, name string, value *yaml.Node) {
	put(w.next(yaml.MappingNode, section), name, value)
}

func (w *partWriter) addItem(keys []string, item *yaml.Node) {
	list := w.next(yaml.SequenceNode, keys...)
	list.Content = append(list.Content, item)
}

// next prepares for one more entry, and returns the map or list at a path of keys. It begins a new part if the current one is full.
func (w *partWriter) next(kind yaml.Kind, keys ...string) *yaml.Node {
	sharedKeys := sharedPrefixLen(keys, w.lastKeys)
	keysInTree := sharedKeys
	// A new part has an empty tree, so it must repeat the shared keys.
	if isFull := w.entries > 0 && w.entries%entriesPerPart == 0; isFull {
		w.flush()
		progress.Report(w.ctx, progress.Step{What: "writing entries", Done: w.entries})
		keysInTree = 0
		w.repeatedKeys = sharedKeys
	}
	w.entries++
	w.lastKeys = keys
	return w.addPath(kind, keys, keysInTree)
}

func sharedPrefixLen(a, b []string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// addPath adds a path of keys to the tree, and returns the node at its end. The first keysInTree keys exist already. Each of
// them is the last key of its map, because entries come in order.
func (w *partWriter) addPath(kind yaml.Kind, keys []string, keysInTree int) *yaml.Node {
	n := w.root
	for depth, key := range keys {
		if depth >= keysInTree {
			put(n, key, newMap())
		}
		n = n.Content[len(n.Content)-1] // the value of the last key; Content alternates keys and values
	}
	n.Kind = kind // the last node was added as a map, but may have to be a list
	return n
}

// flush writes the current part without its repeated keys, and empties the tree.
func (w *partWriter) flush() {
	if w.repeatedKeys > 1 { // only ACLs have a path of two keys: "acls" and a principal
		w.shortenRepeatedPrincipal()
	}
	var part bytes.Buffer
	encoder := yaml.NewEncoder(&part)
	encoder.SetIndent(2)
	encodeErr := encoder.Encode(w.root)
	closeErr := encoder.Close()
	w.err = errors.Join(w.err, encodeErr, closeErr)
	w.check(part.Bytes())
	text := part.Bytes()
	for range w.repeatedKeys {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	w.out.Write(text)
	w.lineCount += bytes.Count(text, []byte("\n"))
	w.root = newMap()
}

// shortenRepeatedPrincipal replaces the part's first principal by a short name that no other principal has. flush removes one line
// for this key, but YAML would spread a very long name over two. The short name never reaches the output.
func (w *partWriter) shortenRepeatedPrincipal() {
	principals := w.root.Content[1] // the value of the first key, "acls"
	name := "User:x"
	for slices.ContainsFunc(principals.Content, func(n *yaml.Node) bool { return n.Value == name }) {
		name += "x"
	}
	principals.Content[0] = newText(name)
}

// check parses a part, and records its errors and its references to other entries.
func (w *partWriter) check(part []byte) {
	f := newFile(w.referrers.name)
	f.linesBefore = w.lineCount - w.repeatedKeys // so that errors have the line numbers of the whole file
	if err := f.parse(part); err != nil && len(w.mistakes) < maxErrors {
		w.mistakes = append(w.mistakes, err)
	}
	maps.Copy(w.referrers.queues, f.queues)
	for name, t := range f.topics {
		if len(t.outputTopics) > 0 { // only a relay topic has these
			w.referrers.topics[name] = t
		}
	}
}

func (w *partWriter) finish() ([]byte, error) {
	w.flush()
	return w.out.Bytes(), w.err
}

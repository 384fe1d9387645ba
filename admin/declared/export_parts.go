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

// partWriter writes a file in parts. Each part is encoded as a file of its own, and parsed again as a check. Without the keys that
// the part before it has written, its text is that of the same entries in one large tree.
type partWriter struct {
	ctx context.Context // for reports of progress

	root     *yaml.Node // of the next part
	entries  int        // so far
	lastKeys []string   // those above the last entry
	// repeated is how many keys at the beginning of root continue the part before it. Each has a line.
	repeated int

	out      bytes.Buffer
	lines    int
	err      error   // of the encoder
	mistakes []error // what Parse would say
	// referring has the queues and the relay topics. Only these refer to entries in other parts.
	referring *File
}

func newPartWriter(ctx context.Context) *partWriter {
	return &partWriter{ctx: ctx, root: newMap(), referring: newFile("the file")}
}

// addEntry adds a name and its value to the map of a section.
func (w *partWriter) addEntry(section, name string, value *yaml.Node) {
	put(w.next(yaml.MappingNode, section), name, value)
}

// addItem adds an item to the list below some keys.
func (w *partWriter) addItem(item *yaml.Node, keys ...string) {
	list := w.next(yaml.SequenceNode, keys...)
	list.Content = append(list.Content, item)
}

// next returns the map or the list below some keys, for one more entry.
func (w *partWriter) next(kind yaml.Kind, keys ...string) *yaml.Node {
	same := 0
	for same < min(len(keys), len(w.lastKeys)) && keys[same] == w.lastKeys[same] {
		same++
	}
	begins := w.entries > 0 && w.entries%entriesPerPart == 0
	if begins {
		w.flush()
		w.repeated = same
		progress.Report(w.ctx, progress.Step{What: "writing entries", Done: w.entries})
	}
	w.entries++
	w.lastKeys = keys
	n := w.root
	for depth, key := range keys {
		if begins || depth >= same {
			put(n, key, newMap())
		}
		n = n.Content[len(n.Content)-1]
	}
	n.Kind = kind
	return n
}

// flush writes the entries since the last part.
func (w *partWriter) flush() {
	if w.repeated > 1 { // YAML gives a long name two lines, and begins the list in the second
		w.root.Content[1].Content[0] = newText(standIn(w.root.Content[1]))
	}
	var part bytes.Buffer
	encoder := yaml.NewEncoder(&part)
	encoder.SetIndent(2)
	w.err = errors.Join(w.err, encoder.Encode(w.root), encoder.Close())
	w.check(part.Bytes())
	text := part.Bytes()
	for range w.repeated {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	w.out.Write(text)
	w.lines += bytes.Count(text, []byte("\n"))
	w.root = newMap()
}

// standIn returns a short name that no principal of a part has.
func standIn(principals *yaml.Node) string {
	name := "User:x"
	for slices.ContainsFunc(principals.Content, func(n *yaml.Node) bool { return n.Value == name }) {
		name += "x"
	}
	return name
}

// check parses a part.
func (w *partWriter) check(part []byte) {
	f := newFile(w.referring.name)
	f.linesBefore = w.lines - w.repeated
	if err := f.parse(part); err != nil && len(w.mistakes) < maxErrors {
		w.mistakes = append(w.mistakes, err)
	}
	maps.Copy(w.referring.queues, f.queues)
	maps.DeleteFunc(f.topics, func(_ string, t topic) bool { return len(t.named) == 0 })
	maps.Copy(w.referring.topics, f.topics)
}

// finish returns the file.
func (w *partWriter) finish() ([]byte, error) {
	w.flush()
	return w.out.Bytes(), w.err
}

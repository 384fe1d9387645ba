package declared

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/internal/text"
)

const (
	// MaxFileBytes limits the size of a file. The parser needs about 30 times as much memory.
	MaxFileBytes = 64 << 20

	// Nested aliases (*name) can make a small file huge. With its aliases replaced, a file is allowed to have maxGrowth times its
	// size, or minExpandedBytes if that is more.
	minExpandedBytes = 32 << 20
	maxGrowth        = 4

	maxDepth     = 32        // of nested maps and lists
	maxTextBytes = 1<<15 - 1 // Kafka's limit for a string
	maxErrors    = 20        // further errors are not reported
)

func (f *File) decode(data []byte) (*yaml.Node, error) {
	if len(data) > MaxFileBytes {
		return nil, fmt.Errorf("%s has more than %d MiB; split it into several files", f.name, MaxFileBytes>>20)
	}
	// Remove a byte order mark, and convert the encoding that it names to UTF-8.
	data, err := io.ReadAll(text.NewReader(bytes.NewReader(data)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	number := 0
	for line := range bytes.Lines(data) {
		number++
		if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 { // UTF-16 without a byte order mark has zero bytes
			return nil, f.errorf(number, "this line is not UTF-8; save the file as UTF-8")
		}
	}
	root, err := f.onlyDocument(data)
	if err != nil {
		return nil, err
	}
	limit := max(minExpandedBytes, maxGrowth*len(data))
	const depth = 0
	return root, f.expand(root, depth, &expanded{limit: limit})
}

// onlyDocument parses data, which must have exactly one document that is not empty.
func (f *File) onlyDocument(data []byte) (*yaml.Node, error) {
	var root *yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("%s is not valid YAML: %s", f.name, syntaxError(err))
		}
		if isNull(document.Content[0]) {
			continue
		}
		if root != nil {
			return nil, f.errorf(document.Line, "a second document begins here; join both, or give each its own file")
		}
		root = document.Content[0]
	}
	if root == nil {
		return nil, fmt.Errorf("%s is empty; gracchus apply --export prints a file to begin with", f.name)
	}
	return root, nil
}

// syntaxError adds the usual causes to an error of the parser.
func syntaxError(err error) string {
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	if strings.Contains(text, "cannot start any token") || strings.Contains(text, "alphabetic or numeric") {
		text += "; indent with spaces and not with tabs, and put a text that begins with *, @, % or ` in quotes"
	}
	return text
}

// expanded counts the bytes of a file with its aliases replaced.
type expanded struct{ bytes, limit int }

// expand replaces the aliases below a node by their values. It limits the size and the depth of the result.
func (f *File) expand(n *yaml.Node, depth int, size *expanded) error {
	const nodeBytes = 4 // so that nodes without text count too
	size.bytes += nodeBytes + len(n.Value)
	hasWrittenTag := n.Style&yaml.TaggedStyle != 0 // as in "!name value"; the parser infers the tags of the other nodes
	switch {
	case size.bytes > size.limit:
		return f.errorf(n.Line, "the aliases expand to more than %d MiB; split the file", size.limit>>20)
	case depth > maxDepth:
		return f.errorf(n.Line, "the values are nested more than %d levels deep, or an alias contains itself", maxDepth)
	case len(n.Value) > maxTextBytes:
		return f.errorf(n.Line, "this text has more than %d bytes", maxTextBytes)
	case hasWrittenTag && n.Tag != "!!str" && n.Tag != "!!merge":
		return f.errorf(n.Line, "the tag %.100s is not supported; put a text that begins with ! in quotes", n.Tag)
	}
	for i, child := range n.Content {
		if child.Kind == yaml.AliasNode {
			n.Content[i] = child.Alias
		}
		if err := f.expand(n.Content[i], depth+1, size); err != nil {
			return err
		}
	}
	return nil
}

func isNull(n *yaml.Node) bool { return n == nil || n.Tag == "!!null" }

package harness

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
)

// Markdown is a parsed page of the documentation.
type Markdown struct {
	Path   string // from the root of the repository
	Source []byte
	Root   ast.Node

	t TB
}

// Block is a fenced block of a page.
type Block struct {
	Language string
	Text     string // without the last newline
	Line     int    // of the first line after the opening fence
	Test     string // the name in a line "<!-- test: NAME -->" directly above the block
}

// Page reads a Markdown file as GitHub does. The path starts at the root of the repository.
func Page(t TB, path string) *Markdown {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(Repository(), path))
	if err != nil {
		t.Fatal(err)
	}
	return ParsePage(t, path, source)
}

// ParsePage is like Page for a text that is not in a file.
func ParsePage(t TB, path string, source []byte) *Markdown {
	parser := goldmark.New(goldmark.WithExtensions(extension.GFM)).Parser()
	return &Markdown{Path: path, Source: source, Root: parser.Parse(text.NewReader(source)), t: t}
}

// Blocks returns the texts of the blocks that have the line "<!-- test: NAME -->" directly above
// them. The named test runs these blocks, and TestCommands in compat-tests/manual leaves them out.
// Blocks fails the test if the page has none.
func (m *Markdown) Blocks(test string) (texts []string) {
	m.t.Helper()
	for _, block := range m.Fenced() {
		if block.Test == test {
			texts = append(texts, block.Text)
		}
	}
	if len(texts) == 0 {
		m.t.Fatalf("%s has no block below a line <!-- test: %s -->", m.Path, test)
	}
	return texts
}

// TestMarker matches the comment that names the test of a block. The submatch is the name.
var TestMarker = regexp.MustCompile(`^<!--\s*test:\s*(\S+)\s*-->$`)

// Fenced returns all fenced blocks in the order of the page.
func (m *Markdown) Fenced() (blocks []Block) {
	m.Walk(func(node ast.Node) {
		fenced, ok := node.(*ast.FencedCodeBlock)
		if !ok {
			return
		}
		block := Block{
			Language: string(fenced.Language(m.Source)),
			Text:     strings.TrimSuffix(string(fenced.Lines().Value(m.Source)), "\n"),
			Line:     m.Line(fenced.Pos()) + 1,
		}
		if above, ok := node.PreviousSibling().(*ast.HTMLBlock); ok {
			if match := TestMarker.FindSubmatch(bytes.TrimSpace(above.Lines().Value(m.Source))); match != nil {
				block.Test = string(match[1])
			}
		}
		blocks = append(blocks, block)
	})
	return blocks
}

// Walk calls visit for each node in the order of the page.
func (m *Markdown) Walk(visit func(ast.Node)) {
	_ = ast.Walk(m.Root, func(node ast.Node, entering bool) (ast.WalkStatus, error) {
		if entering {
			visit(node)
		}
		return ast.WalkContinue, nil
	})
}

// Line returns the number of the line that has the byte at this offset.
func (m *Markdown) Line(offset int) int {
	return 1 + bytes.Count(m.Source[:max(offset, 0)], []byte("\n"))
}

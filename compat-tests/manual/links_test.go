package manual

import (
	"fmt"
	"html"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/util"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestLinks checks the links and images of all pages, and the pages that other files name. It does not visit other sites.
func TestLinks(t *testing.T) {
	pages := allPages(t)
	anchors := map[string][]string{}
	for _, page := range pages {
		anchors[page.Path] = anchorsOf(page)
	}
	exists := func(place, file, anchor string) {
		if _, err := os.Stat(filepath.Join(harness.Repository(), file)); err != nil || !filepath.IsLocal(file) {
			t.Errorf("%s: the repository has no %s", place, file)
		} else if known, isPage := anchors[file]; isPage && anchor != "" && !slices.Contains(known, anchor) {
			t.Errorf("%s: %s has no heading for #%s", place, file, anchor)
		}
	}

	leadsTo := map[string][]string{}
	for _, page := range pages {
		for _, l := range linksOf(page) {
			target, err := url.Parse(l.target)
			if err != nil || l.target == "" {
				t.Errorf("%s: the link %q is not valid", l.place, l.target)
				continue
			}
			if target.Scheme != "" || target.Host != "" {
				continue
			}
			file := resolve(page.Path, target.Path)
			if readme := path.Join(file, "README.md"); anchors[readme] != nil { // GitHub shows it below the folder
				file = readme
			}
			exists(l.place, file, target.Fragment)
			leadsTo[page.Path] = append(leadsTo[page.Path], file)
		}
	}

	for _, name := range files(t) {
		if content := read(t, name); !strings.Contains(content, "\x00") {
			for _, m := range mentions(content) {
				exists(fmt.Sprint(name, ":", m.line), m.file, m.anchor)
			}
		}
	}

	reached := []string{"README.md"}
	for i := 0; i < len(reached); i++ {
		for _, file := range leadsTo[reached[i]] {
			if !slices.Contains(reached, file) {
				reached = append(reached, file)
			}
		}
	}
	for _, page := range pages {
		if !slices.Contains(reached, page.Path) && !strings.Contains(page.Path, "/testdata/") {
			t.Errorf("%s: no links lead from README.md to this page", page.Path)
		}
	}
}

// resolve returns the path from the root of the repository for a link in a page.
func resolve(page, link string) string {
	switch {
	case link == "":
		return page
	case path.IsAbs(link):
		return path.Join(".", link)
	}
	return path.Join(path.Dir(page), link)
}

type link struct{ place, target string }

var (
	htmlLink   = regexp.MustCompile(`\s(?:href|src|srcset)="([^"]*)"`)
	htmlAnchor = regexp.MustCompile(`\s(?:id|name)="([^"]*)"`)
)

func linksOf(page *harness.Markdown) (links []link) {
	page.Walk(func(node ast.Node) {
		add := func(target string) {
			links = append(links, link{fmt.Sprint(page.Path, ":", page.Line(node.Pos())), target})
		}
		switch node := node.(type) {
		case *ast.Link:
			add(string(node.Destination))
		case *ast.Image:
			add(string(node.Destination))
		}
		for _, match := range htmlLink.FindAllStringSubmatch(htmlOf(page, node), -1) {
			add(match[1])
		}
	})
	return links
}

// htmlOf returns the text of a node that is HTML, and otherwise "".
func htmlOf(page *harness.Markdown, node ast.Node) string {
	switch node := node.(type) {
	case *ast.HTMLBlock:
		return string(node.Lines().Value(page.Source))
	case *ast.RawHTML:
		return string(node.Segments.Value(page.Source))
	}
	return ""
}

// anchorsOf returns the anchors that GitHub gives a page. A heading's anchor is its text in lower case, with hyphens
// for spaces, and without other punctuation than hyphens and underscores. A repeated anchor gets a number.
func anchorsOf(page *harness.Markdown) []string {
	anchors := []string{}
	page.Walk(func(node ast.Node) {
		for _, match := range htmlAnchor.FindAllStringSubmatch(htmlOf(page, node), -1) {
			anchors = append(anchors, match[1])
		}
		if node.Kind() != ast.KindHeading {
			return
		}
		plain := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r):
				return unicode.ToLower(r)
			}
			return -1
		}, textOf(page, node))
		anchor := plain
		for n := 1; slices.Contains(anchors, anchor); n++ {
			anchor = fmt.Sprint(plain, "-", n)
		}
		anchors = append(anchors, anchor)
	})
	return anchors
}

// textOf returns the text that a reader sees in a heading or a code span.
func textOf(page *harness.Markdown, node ast.Node) string {
	if text, ok := node.(*ast.Text); ok {
		if text.IsRaw() {
			return string(text.Value(page.Source))
		}
		return html.UnescapeString(string(util.UnescapePunctuations(text.Value(page.Source))))
	}
	var text strings.Builder
	for child := node.FirstChild(); child != nil; child = child.NextSibling() {
		text.WriteString(textOf(page, child))
	}
	return text.String()
}

// mention is a page that a text names by its path from the root of the repository.
type mention struct {
	line         int
	file, anchor string
}

var pagePath = regexp.MustCompile(`(\S*?)\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)

func mentions(content string) (found []mention) {
	for i, line := range strings.Split(content, "\n") {
		if !strings.Contains(line, "docs/") {
			continue
		}
		for _, match := range pagePath.FindAllStringSubmatch(line, -1) {
			if otherProject := strings.Contains(match[1], "://") && !strings.Contains(match[1], "/gracchus/"); !otherProject {
				found = append(found, mention{i + 1, match[2], match[3]})
			}
		}
	}
	return found
}

func TestLinksAreFound(t *testing.T) {
	page := harness.ParsePage(t, "page.md", []byte("# The `log.dirs` *of* a_b: 1 &amp; 2\n## Again\n## Again\n```sh\n# [no](no)\n```\n"+
		"<a id=\"own\"></a>[a](a.md#x) ![b](b.png) `[no](no)` [c][c]\n\n| [d](d) |\n|---|\n\n<img src=\"e.png\">\n\n[c]: c.md\n"))
	if got, want := fmt.Sprint(anchorsOf(page)), "[the-logdirs-of-a_b-1--2 again again-1 own]"; got != want {
		t.Errorf("the anchors are %s, want %s", got, want)
	}
	if got, want := fmt.Sprint(linksOf(page)), "[{page.md:7 a.md#x} {page.md:7 b.png} {page.md:7 c.md} {page.md:9 d} {page.md:12 e.png}]"; got != want {
		t.Errorf("the links are %s, want %s", got, want)
	}
	// TestLinks reads this file, too, and must not find these pages.
	lower := strings.ToLower
	text := lower("see (DOCS/a/b.md#c).\nhttps://example.org/x/DOCS/no.md \"../DOCS/d.md\"")
	if got, want := fmt.Sprint(mentions(text)), lower("[{1 DOCS/a/b.md c} {2 DOCS/d.md }]"); got != want {
		t.Errorf("the mentions are %s, want %s", got, want)
	}
}

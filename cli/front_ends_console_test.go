package cli

import (
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// consolePage is a page of a running console.
type consolePage struct {
	t      *testing.T
	origin string
	status int
	body   string
}

var (
	actionForm   = regexp.MustCompile(`(?s)<form [^>]*method="post" action="(/actions/[^"]*)".*?</form>`)
	filledInputs = regexp.MustCompile(`<input [^>]*name="([^"]*)"[^>]* value="([^"]*)"[^>]*>`)
	firstOptions = regexp.MustCompile(`(?s)<select [^>]*name="([^"]*)"[^>]*><option value="([^"]*)"`)
	nameToType   = regexp.MustCompile(`To confirm, type <code><bdi>([^<]*)`)
	pageWarnings = regexp.MustCompile(`<li>Warning: ([^<]*)</li>`)
	pageRefusal  = regexp.MustCompile(`role="alert">([^<]*)`)
)

func (p consolePage) read(resp *http.Response, err error) consolePage {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return consolePage{p.t, p.origin, resp.StatusCode, string(body)}
}

func (p consolePage) open(path string) consolePage {
	p.t.Helper()
	return p.read(browser.Get(p.origin + path))
}

// submit sends the page's form as a browser does. fields replace its values.
func (p consolePage) submit(fields url.Values) consolePage {
	p.t.Helper()
	form := actionForm.FindStringSubmatch(p.body)
	if form == nil {
		p.t.Fatalf("the page with status %d has no form: %s", p.status, p.body)
	}
	values := url.Values{}
	for _, option := range firstOptions.FindAllStringSubmatch(form[0], -1) {
		values.Set(option[1], html.UnescapeString(option[2]))
	}
	for _, input := range filledInputs.FindAllStringSubmatch(form[0], -1) {
		if !strings.Contains(input[0], `type="checkbox"`) || strings.Contains(input[0], " checked") {
			values.Add(input[1], html.UnescapeString(input[2]))
		}
	}
	for name, given := range fields {
		values[name] = given
	}
	return p.read(browser.PostForm(p.origin+html.UnescapeString(form[1]), values))
}

func (p consolePage) isPreview() bool { return strings.Contains(p.body, `name="plan"`) }

// confirm confirms a preview.
func (p consolePage) confirm() consolePage {
	p.t.Helper()
	return p.submit(url.Values{"confirmation": p.find(nameToType)})
}

// find returns the texts that the first group of a pattern matches.
func (p consolePage) find(pattern *regexp.Regexp) (texts []string) {
	for _, match := range pattern.FindAllStringSubmatch(p.body, -1) {
		texts = append(texts, html.UnescapeString(match[1]))
	}
	return texts
}

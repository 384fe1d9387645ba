package api

import (
	"os"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// TestRightsPageHasAllRequests compares the table of requests in docs/reference/rights.md with the routes. A handler
// can check only the rights that its route names, so a new request or a new check needs a change of the page.
func TestRightsPageHasAllRequests(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/rights.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| Request | Needs |\n| --- | --- |\n")
	needs := map[string]string{}
	for row := range strings.Lines(table) {
		requests, text, _ := strings.Cut(strings.TrimPrefix(row, "| "), " | ")
		for request := range strings.SplitSeq(requests, ", ") {
			needs[request] = text
		}
	}

	for _, route := range newWorld(t).routes {
		request := route.Key.String()
		text, found := needs[request]
		if !found {
			t.Errorf("the page has no row for %s", request)
			continue
		}
		delete(needs, request)
		var checked acl.Operations
		for _, operations := range route.Rights {
			checked |= operations
		}
		for op := acl.Read; op <= acl.DescribeTokens; op++ {
			if named := strings.Contains(text, "`"+op.String()+"`"); named != checked.Has(op) {
				t.Errorf("%s and the operation %v: the page names it: %v; the route has it: %v", request, op, named, checked.Has(op))
			}
		}
	}
	for request := range needs {
		t.Errorf("the page has a row for %s, which has no route", request)
	}
}

// TestReportsAreListed compares the table of reports with the list in package report, and with the page's reports that change state.
func TestReportsAreListed(t *testing.T) {
	list, err := os.ReadFile("../../protocol/report/doc.go")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/reference/rights.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range configReports {
		name := c.name
		if strings.HasSuffix(name, ".") {
			name += "…"
		}
		if !strings.Contains(string(list), "//\t"+name+" ") {
			t.Errorf("package report does not list %s", name)
		}
		hasStar := strings.Contains(string(list), "//\t"+name+" *")
		hasRow := strings.Contains(string(page), "\n| `"+name+"` |")
		if hasStar != c.changesState || hasRow != c.changesState {
			t.Errorf("%s changes state: %v; it has a star in package report: %v; a row on the page: %v", name, c.changesState, hasStar, hasRow)
		}
	}
}

package console

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"testing"
)

func TestChoose(t *testing.T) {
	type row struct {
		name string
		size int64
	}
	var all []row
	for i := range 250 {
		all = append(all, row{fmt.Sprintf("Topic-%03d", i), int64(i % 10)})
	}
	orders := map[string]order[row]{
		"name": {compare: func(a, b row) int { return cmp.Compare(a.name, b.name) }},
		"size": bySize(func(r row) int64 { return r.size }),
	}
	for _, c := range []struct {
		query       string
		first, last string
		rows        int
		page, pages int
	}{
		{"", "Topic-000", "Topic-099", 100, 1, 3},
		{"page=3", "Topic-200", "Topic-249", 50, 3, 3},
		{"page=99", "Topic-200", "Topic-249", 50, 3, 3},
		{"page=-1", "Topic-000", "Topic-099", 100, 1, 3},
		{"page=x&sort=x&order=x", "Topic-000", "Topic-099", 100, 1, 3},
		{"order=down", "Topic-249", "Topic-150", 100, 1, 3},
		{"sort=size", "Topic-009", "Topic-246", 100, 1, 3},
		{"sort=size&order=up&page=2", "Topic-004", "Topic-247", 100, 2, 3},
		{"q=+tOPIC-24+", "Topic-240", "Topic-249", 10, 1, 1},
		{"q=nothing", "", "", 0, 1, 1},
	} {
		query, err := url.ParseQuery(c.query)
		if err != nil {
			t.Fatal(err)
		}
		rows, l := choose("/topics", query, all, func(r row) string { return r.name }, orders, "name")
		if len(rows) != c.rows || l.Page != c.page || l.Pages != c.pages {
			t.Errorf("%s: %d rows on page %d of %d, want %d on %d of %d", c.query, len(rows), l.Page, l.Pages, c.rows, c.page, c.pages)
		}
		if len(rows) > 0 && (rows[0].name != c.first || rows[len(rows)-1].name != c.last) {
			t.Errorf("%s: %s to %s, want %s to %s", c.query, rows[0].name, rows[len(rows)-1].name, c.first, c.last)
		}
	}
	if !slices.IsSortedFunc(all, orders["name"].compare) {
		t.Error("the list itself was sorted")
	}
}

func TestListAddresses(t *testing.T) {
	query := url.Values{"q": {"a&b"}, "page": {"2"}, "sort": {"size"}}
	_, l := choose("/topics", query, []int64{1}, func(int64) string { return "" }, map[string]order[int64]{"size": bySize(func(n int64) int64 { return n }), "name": {}}, "name")
	if got, want := l.PageAddress(3), "/topics?page=3&q=a%26b&sort=size"; got != want {
		t.Errorf("page 3 is at %s, want %s", got, want)
	}
	if got, want := l.Column("size", "Size", "n"), (column{"Size", "n", "descending", "/topics?order=up&q=a%26b&sort=size"}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got, want := l.Column("name", "Name", ""), (column{"Name", "", "", "/topics?q=a%26b&sort=name"}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got := l.Kept(); !slices.Equal(got, []parameter{{"sort", "size"}}) {
		t.Errorf("a search keeps %v", got)
	}
}

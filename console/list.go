package console

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

const rowsPerPage = 100

// list says which rows of a long list a page shows. The rows are filtered by Search, sorted by one column, and split into pages.
// The parameters of the URL decide all that.
type list struct {
	Path        string
	SearchLabel string
	Search      string
	Page        int // from 1
	Pages       int
	Matching    int // number of rows on all pages
	Total       int // number of rows without the search

	query url.Values
	sort  string // the key of the column by which the rows are sorted
	down  bool   // the order is descending
}

// order is the sort order of one column.
type order[T any] struct {
	compare func(a, b T) int
	down    bool // the column is sorted descending by default, as those with numbers are
}

// choose filters and sorts rows, and returns those of the current page. The rows (all) must come sorted by name, which breaks ties.
// The search looks at name(row). The map orders has each column's order under the column's key. If the URL names no column,
// the last argument is the key to sort by.
func choose[T any](path string, query url.Values, all []T, name func(T) string, orders map[string]order[T], usual string) ([]T, *list) {
	l := &list{
		Path:        path,
		Total:       len(all),
		query:       query,
		SearchLabel: "Name contains",
		Search:      strings.TrimSpace(query.Get("q")),
		sort:        usual,
	}
	if _, known := orders[query.Get("sort")]; known {
		l.sort = query.Get("sort")
	}
	o := orders[l.sort]
	switch query.Get("order") {
	case "up":
		l.down = false
	case "down":
		l.down = true
	default:
		l.down = o.down
	}
	rows := make([]T, 0, len(all))
	search := strings.ToLower(l.Search)
	for _, row := range all {
		if search == "" || strings.Contains(strings.ToLower(name(row)), search) {
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b T) int {
		if l.down {
			a, b = b, a
		}
		return o.compare(a, b)
	})
	return paginate(l, rows), l
}

// chooseUnsorted is choose for rows that keep their order. The sort is stable, so it uses one order in which all rows are equal.
func chooseUnsorted[T any](path string, query url.Values, all []T, name func(T) string) ([]T, *list) {
	const onlyKey = ""
	allEqual := order[T]{compare: func(_, _ T) int { return 0 }}
	return choose(path, query, all, name, map[string]order[T]{onlyKey: allEqual}, onlyKey)
}

// paginate returns the rows of the page that the URL selects. It also sets l.Matching, l.Pages and l.Page.
func paginate[T any](l *list, rows []T) []T {
	l.Matching = len(rows)
	l.Pages = max(1, (len(rows)+rowsPerPage-1)/rowsPerPage)
	page, err := strconv.Atoi(l.query.Get("page"))
	if err != nil {
		page = 1
	}
	l.Page = min(max(page, 1), l.Pages)
	first := min((l.Page-1)*rowsPerPage, len(rows))
	end := min(l.Page*rowsPerPage, len(rows))
	return rows[first:end]
}

// countOf says how many rows there are. countOf("topic") is "120 topics", for example, or "3 of 120 topics" after a search.
func (l *list) countOf(what string) string {
	if l.Search != "" {
		return formatCount(l.Matching) + " of " + counted(l.Total, what)
	}
	return counted(l.Total, what)
}

// PageAddress returns the address of another page of the list.
func (l *list) PageAddress(page int) string {
	return address(l.Path, l.query, "page", strconv.Itoa(page))
}

// column is the head of a column by which the list can be sorted.
type column struct {
	Title   string
	Class   string // the CSS class
	Sorted  string // "ascending" or "descending", for the attribute aria-sort; "" if the list is sorted by another column
	Address string // the link of the head: it sorts by this column, or reverses the order if the list is sorted by it already
}

// Column returns the head of a column. key is the name of its order.
func (l *list) Column(key, title, class string) column {
	c := column{Title: title, Class: class}
	var direction string // the order after a click on the head
	switch {
	case key != l.sort:
		direction = "" // the column's default
	case l.down:
		c.Sorted = "descending"
		direction = "up"
	default:
		c.Sorted = "ascending"
		direction = "down"
	}
	c.Address = address(l.Path, l.query, "sort", key, "order", direction, "page", "")
	return c
}

// parameter is a parameter of the address that a search keeps.
type parameter struct{ Name, Value string }

// Kept returns the parameters that stay the same when the user searches. A search replaces the search text (q), goes back to
// the first page, and ends the automatic reloading (refresh).
func (l *list) Kept() []parameter {
	var kept []parameter
	for _, name := range slices.Sorted(maps.Keys(l.query)) {
		values := l.query[name]
		isReset := name == "q" || name == "page" || name == "refresh"
		if !isReset && len(values) > 0 {
			kept = append(kept, parameter{name, values[0]})
		}
	}
	return kept
}

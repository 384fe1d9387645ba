// Package output prints the output of commands: tables, JSON and progress. It also makes texts from the
// cluster safe to print (Printable), so that their control characters cannot affect a terminal.
package output

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/recordjson"
)

// Table prints rows. On a terminal it prints a header, and aligns the columns within the terminal's width.
// Elsewhere it prints no header, and separates the columns by tabs, so that cut and awk can take them apart.
type Table struct {
	out    io.Writer
	Width  int  // the width of the terminal; 0 if the output is not a terminal
	Plain  bool // the header is not printed in bold
	Header []string
	Whole  []string // the titles of the columns that never shrink
	Rows   [][]string
}

// NewTable returns an empty table with these titles.
func NewTable(out io.Writer, header ...string) *Table {
	return &Table{out: out, Width: terminalWidth(out), Header: header}
}

// Add adds a row. A cell that is a nil pointer or "" is shown as a dash.
func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		switch c := c.(type) {
		case *int64:
			if c != nil {
				row[i] = fmt.Sprint(*c)
			}
		case *string:
			if c != nil {
				row[i] = Printable(*c)
			}
		default:
			row[i] = Printable(fmt.Sprint(c))
		}
		row[i] = cmp.Or(row[i], "-")
	}
	t.Rows = append(t.Rows, row)
}

// Print prints the rows. On a terminal, a table without rows has no header either.
func (t *Table) Print() error {
	out := bufio.NewWriter(t.out)
	if t.Width == 0 {
		for _, row := range t.Rows {
			fmt.Fprintln(out, strings.Join(row, "\t"))
		}
		return out.Flush()
	}
	if len(t.Rows) == 0 {
		return nil
	}
	const gap = "  "
	widths, numeric := t.columns(len(gap))
	for i, row := range append([][]string{t.Header}, t.Rows...) {
		var line strings.Builder
		for column, cell := range row {
			cell = shorten(cell, widths[column])
			padding := strings.Repeat(" ", max(widths[column]-displayWidth(cell), 0))
			if numeric[column] { // numbers are aligned to the right
				cell = padding + cell
				padding = ""
			}
			line.WriteString(cell + padding + gap)
		}
		text := strings.TrimRight(line.String(), " ")
		if i == 0 && !t.Plain && os.Getenv("TERM") != "dumb" {
			const bold, reset = "\x1b[1m", "\x1b[0m"
			text = bold + text + reset
		}
		fmt.Fprintln(out, text)
	}
	return out.Flush()
}

// minColumn is the width below which no column shrinks. If the table is still too wide, its lines wrap.
const minColumn = 8

// columns returns the widths of the columns, and which of them have only numbers. If the table is too wide,
// its widest columns shrink.
func (t *Table) columns(gap int) (widths []int, numeric []bool) {
	widths = make([]int, len(t.Header))
	numeric = make([]bool, len(t.Header))
	for column, title := range t.Header {
		widths[column] = displayWidth(title)
		numeric[column] = true
		for _, row := range t.Rows {
			widths[column] = max(widths[column], displayWidth(row[column]))
			numeric[column] = numeric[column] && strings.Trim(row[column], "-0123456789") == ""
		}
	}
	// Take one character from the widest column that may shrink, until the table fits.
	for {
		total := gap * (len(widths) - 1)
		widest := -1
		for column, width := range widths {
			total += width
			shrinks := !numeric[column] && !slices.Contains(t.Whole, t.Header[column])
			if shrinks && (widest < 0 || width > widths[widest]) {
				widest = column
			}
		}
		if total <= t.Width || widest < 0 || widths[widest] <= minColumn {
			return widths, numeric
		}
		widths[widest]--
	}
}

// JSON prints a value as one document. On a terminal it also escapes the unprintable characters that JSON would allow.
func JSON(out io.Writer, value any) error {
	var document bytes.Buffer
	encoder := json.NewEncoder(&document)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(value); err != nil {
		return err
	}
	w := recordjson.Writer{Out: bufio.NewWriter(out)}
	if IsTerminal(out) {
		w.Printable = func(r rune) bool { return r == '\n' || IsPrintable(r) }
	}
	w.Decoded(document.Bytes()) // writes the JSON, and escapes what w.Printable rejects
	return w.Out.Flush()
}

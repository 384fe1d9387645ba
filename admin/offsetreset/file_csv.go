package offsetreset

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Kafka's tool writes rows of topic,partition,offset for one group, and of group,topic,partition,offset for several. A spreadsheet
// may change the separator, and add a header, quotes and empty cells. The first row decides the layout of all rows.

// separators has the comma first, because the name of a group in Kafka's rows can have the others without quotes.
const separators = ",\t;"

// layout says how to read the rows of a file.
type layout struct {
	separator                       rune
	group, topic, partition, offset int // the indexes of the columns; group is -1 without such a column
	width                           int // the number of columns
}

// csvReader splits single lines, so that a quote that is not closed cannot swallow the next rows.
type csvReader struct {
	buffer *bufio.Reader // shared by the csv.Readers of all lines
}

func (f *File) readCSV(content string) error {
	r := csvReader{buffer: bufio.NewReader(nil)}
	var columns *layout
	number := 0
	for line := range strings.Lines(content) {
		number++
		line = strings.TrimRight(line, " \n")
		if strings.Trim(line, separators+`" `) == "" {
			continue
		}
		var err error
		isHeader := false
		if columns == nil {
			columns, isHeader, err = r.findLayout(line)
		}
		if isHeader {
			continue
		}
		var written fields
		if err == nil {
			written, err = r.readRow(line, columns)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.at(number), err)
		}
		if err := f.add(number, written); err != nil {
			return err
		}
	}
	return nil
}

// split returns the cells of a line, without the empty ones at its end. It removes the spaces around a cell, but not within quotes.
func (r csvReader) split(line string, separator rune) ([]string, error) {
	r.buffer.Reset(strings.NewReader(line))
	reader := csv.NewReader(r.buffer)
	reader.Comma = separator
	reader.TrimLeadingSpace = separator != '\t' // it would swallow empty cells between tabs
	cells, err := reader.Read()
	if err != nil {
		return nil, errors.New("a quote is not closed, or stands within a cell; correct it, or " + removeOtherLines)
	}
	for i := range cells {
		_, column := reader.FieldPos(i)
		if !strings.HasPrefix(line[column-1:], `"`) {
			cells[i] = strings.TrimSpace(cells[i])
		}
	}
	for len(cells) > 0 && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	return cells, nil
}

// separatorOf returns the first of separators that a row has twice, as every row has at least three cells.
func separatorOf(line string) rune {
	for _, separator := range separators {
		if strings.Count(line, string(separator)) >= 2 {
			return separator
		}
	}
	return ','
}

func (r csvReader) findLayout(line string) (columns *layout, isHeader bool, err error) {
	separator := separatorOf(line)
	cells, err := r.split(line, separator)
	if err != nil {
		return nil, false, err
	}
	columns, err = headerLayout(cells, separator)
	if err != nil {
		return nil, false, err
	}
	if columns != nil {
		return columns, true, nil
	}
	width := len(cells)
	if width != 3 && width != 4 {
		return nil, false, fmt.Errorf("%s is neither topic,partition,offset nor group,topic,partition,offset; %s; "+
			"other columns need a header row with these names", quote(line), removeOtherLines)
	}
	return &layout{separator: separator, group: width - 4, topic: width - 3, partition: width - 2, offset: width - 1, width: width}, false, nil
}

// headerLayout returns the layout that a header row describes, or nil if the cells are no header.
func headerLayout(cells []string, separator rune) (*layout, error) {
	group := columnsNamed(cells, "group", "groupid", "consumergroup")
	topic := columnsNamed(cells, "topic")
	partition := columnsNamed(cells, "partition")
	offset := columnsNamed(cells, "offset", "currentoffset", "newoffset") // Kafka's tables have the last two
	if len(topic) == 0 || len(partition) == 0 || len(offset) == 0 {
		return nil, nil
	}
	for _, found := range [][]int{group, topic, partition, offset} {
		if len(found) > 1 {
			return nil, fmt.Errorf("the header has both %s and %s; remove the column that is not meant",
				quote(cells[found[0]]), quote(cells[found[1]]))
		}
	}
	columns := &layout{separator: separator, group: -1, topic: topic[0], partition: partition[0], offset: offset[0], width: len(cells)}
	if len(group) > 0 {
		columns.group = group[0]
	}
	return columns, nil
}

var withoutWordBreaks = strings.NewReplacer(" ", "", "-", "", "_", "")

// columnsNamed returns the indexes of the cells that have the name. If there is none, it returns those that have a synonym.
func columnsNamed(header []string, name string, synonyms ...string) []int {
	var exact, similar []int
	for i, cell := range header {
		cell = strings.ToLower(withoutWordBreaks.Replace(cell))
		if cell == name {
			exact = append(exact, i)
		} else if slices.Contains(synonyms, cell) {
			similar = append(similar, i)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return similar
}

func (r csvReader) readRow(line string, columns *layout) (fields, error) {
	cells, err := r.split(line, columns.separator)
	if err != nil {
		return fields{}, err
	}
	lastNeeded := max(columns.group, columns.topic, columns.partition, columns.offset)
	if len(cells) > columns.width || len(cells) <= lastNeeded {
		return fields{}, fmt.Errorf("%s has %s, but the first row has %d; correct it, or %s",
			quote(line), text.Count(len(cells), "value"), columns.width, removeOtherLines)
	}
	written := fields{topic: cells[columns.topic], partition: cells[columns.partition], offset: &cells[columns.offset]}
	if columns.group < 0 {
		return written, nil
	}
	written.group = cells[columns.group]
	if written.group == "" {
		return fields{}, errors.New("the group is missing")
	}
	return written, nil
}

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

const separators = ",;\t"

// layout says how to read the rows of a file.
type layout struct {
	separator                       rune
	group, topic, partition, offset int // the indexes of the columns; group is -1 without such a column
	width                           int // the number of columns
}

// csvReader splits single lines, because the remarks between the rows, such as comments and log messages, are not valid CSV.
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
		if r.hasNoData(line) {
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

// hasNoData reports whether a line is empty or a remark. The name of a group can look like a remark, so a line with the four cells of a
// row never counts as one.
func (r csvReader) hasNoData(line string) bool {
	if strings.Trim(line, separators+`" `) == "" {
		return true
	}
	if !remark().MatchString(strings.TrimSpace(line)) {
		return false
	}
	for _, separator := range separators {
		cells, _ := r.split(line, separator) // after an error, there are no cells
		if len(cells) == 4 && isDigits(cells[2]) {
			return false
		}
	}
	return true
}

func isDigits(cell string) bool { return cell != "" && strings.Trim(cell, "0123456789") == "" }

// split returns the cells of a line, without the empty ones at its end. It removes the spaces around a cell, but not within quotes.
func (r csvReader) split(line string, separator rune) ([]string, error) {
	r.buffer.Reset(strings.NewReader(line))
	reader := csv.NewReader(r.buffer)
	reader.Comma = separator
	reader.TrimLeadingSpace = separator != '\t' // it would swallow empty cells between tabs
	cells, err := reader.Read()
	if err != nil {
		return nil, errors.New("a quote is not closed, or stands within a cell")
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

func (r csvReader) findLayout(line string) (columns *layout, isHeader bool, err error) {
	for _, separator := range separators {
		cells, _ := r.split(line, separator) // the quotes of a row fit only its own separator
		if named := headerLayout(cells, separator); named != nil {
			return named, true, nil
		}
		width := len(cells)
		if width != 3 && width != 4 {
			continue
		}
		// A separator can also be part of a group's name, or of a damaged number. The right one isolates the partition.
		if columns == nil || isDigits(cells[width-2]) {
			columns = &layout{separator: separator, group: width - 4, topic: width - 3, partition: width - 2, offset: width - 1, width: width}
		}
	}
	if columns == nil {
		return nil, false, fmt.Errorf("%s is neither topic,partition,offset nor group,topic,partition,offset; "+
			"other columns need a header row with these names", quote(line))
	}
	return columns, false, nil
}

// headerLayout returns the layout that a header row describes, or nil if the cells are no header.
func headerLayout(cells []string, separator rune) *layout {
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = strings.ToLower(strings.NewReplacer(" ", "", "-", "", "_", "").Replace(cell))
	}
	find := func(synonyms ...string) int {
		for _, name := range synonyms {
			if i := slices.Index(names, name); i >= 0 {
				return i
			}
		}
		return -1
	}
	columns := &layout{
		separator: separator,
		group:     find("group", "groupid", "consumergroup"),
		topic:     find("topic"),
		partition: find("partition"),
		offset:    find("offset", "currentoffset", "newoffset"), // Kafka's tables have the last two
		width:     len(cells),
	}
	if min(columns.topic, columns.partition, columns.offset) < 0 {
		return nil
	}
	return columns
}

func (r csvReader) readRow(line string, columns *layout) (fields, error) {
	cells, err := r.split(line, columns.separator)
	if err != nil {
		return fields{}, err
	}
	lastNeeded := max(columns.group, columns.topic, columns.partition, columns.offset)
	if len(cells) > columns.width || len(cells) <= lastNeeded {
		return fields{}, fmt.Errorf("%s has %s, but the first row has %d", quote(line), text.Count(len(cells), "value"), columns.width)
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

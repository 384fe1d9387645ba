package offsetreset

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
	"github.com/gracchus-mq/gracchus/protocol"
)

// MaxFileBytes limits a file of offsets, after its conversion to UTF-8.
const MaxFileBytes = 64 << 20

// File is a file of offsets: the JSON of an earlier reset, or the CSV of kafka-consumer-groups --export.
type File struct {
	Name    string
	IsJSON  bool
	Entries []Entry // at least one
}

// Entry is the offset of one partition in a File.
type Entry struct {
	Line      int
	Group     string // "" if the file does not name it
	Topic     string
	Partition int32
	Offset    *int64 // nil if the group is to have no offset there
}

// ReadFile reads a file of offsets. Its errors name the file, and the line of the first mistake.
func ReadFile(name string, in io.Reader) (*File, error) {
	data, err := io.ReadAll(io.LimitReader(text.NewReader(in), MaxFileBytes+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", name, err)
	case len(data) > MaxFileBytes:
		return nil, fmt.Errorf("%s is larger than %d MiB; split it", name, MaxFileBytes>>20)
	case bytes.IndexByte(data, 0) >= 0: // such as a workbook, or UTF-16 without a byte order mark
		return nil, fmt.Errorf("%s is not text; save it as CSV in UTF-8", name)
	}
	content := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	content = withoutComments(content)
	f := &File{Name: name, IsJSON: jsonStart().MatchString(content)}
	if f.IsJSON {
		err = f.readJSON(content)
	} else {
		err = f.readCSV(content)
	}
	if err != nil {
		return nil, err
	}
	if len(f.Entries) == 0 {
		return nil, fmt.Errorf("%s has no offsets; the command that wrote it may have failed", name)
	}
	return f, nil
}

// rowEnd matches the cells after the group in a row of group,topic,partition,offset.
var rowEnd = lazyregexp.New(`[,;\t].+[,;\t][ "]*[0-9]+[ "]*[,;\t]`)

// withoutComments empties the lines that begin with #. The other lines keep their numbers. The name of a group can begin with # too,
// so a row with a group stays.
func withoutComments(content string) string {
	var kept strings.Builder
	for line := range strings.Lines(content) {
		hasHash := strings.HasPrefix(strings.TrimSpace(line), "#")
		if hasHash && !rowEnd().MatchString(strings.TrimRight(line, ",;\t \n")) {
			line = "\n"
		}
		kept.WriteString(line)
	}
	return kept.String()
}

// removeOtherLines is the remedy for a file that was saved with the error output of its command, or with a title.
const removeOtherLines = "remove titles and the messages of the command that wrote the file"

func (f *File) at(line int) string { return fmt.Sprintf("%s, line %d", f.Name, line) }

// fields has the texts of one entry, as the file has them.
type fields struct {
	group, topic, partition string
	offset                  *string
}

func (f *File) add(line int, written fields) error {
	e, err := written.parse()
	if err != nil {
		return fmt.Errorf("%s: %w", f.at(line), err)
	}
	e.Line = line
	f.Entries = append(f.Entries, e)
	return nil
}

func (w fields) parse() (Entry, error) {
	if w.topic == "" {
		return Entry{}, errors.New("the topic is missing")
	}
	if protocol.ValidateTopicName(w.topic) != nil {
		return Entry{}, fmt.Errorf("no topic can have the name %s", quote(w.topic))
	}
	partition, err := parseNumber("partition", w.partition, 31)
	if err != nil {
		return Entry{}, err
	}
	e := Entry{Group: w.group, Topic: w.topic, Partition: int32(partition)}
	if w.offset == nil {
		return e, nil
	}
	offset, err := parseNumber("offset", *w.offset, 63)
	e.Offset = &offset
	return e, err
}

var scientific = lazyregexp.New(`^[0-9]+([.,][0-9]+)?[eE]\+?[0-9]+$`)

// parseNumber takes only digits. It does not guess what 1.234 means, and 1.2E+10 has lost most of its digits.
func parseNumber(what, written string, bits int) (int64, error) {
	n, err := strconv.ParseUint(written, 10, bits)
	switch {
	case err == nil:
		return int64(n), nil
	case written == "":
		return 0, fmt.Errorf("the %s is missing", what)
	case errors.Is(err, strconv.ErrRange):
		return 0, fmt.Errorf("the %s %s is too large", what, quote(written))
	case scientific().MatchString(written):
		return 0, fmt.Errorf("the %s %s may have been rounded by a spreadsheet; take the original file, and import its columns as text",
			what, quote(written))
	}
	return 0, fmt.Errorf("the %s is %s; write a whole number from 0 on, with digits only", what, quote(written))
}

func quote(written string) string { return strconv.Quote(text.Truncate(written, 80)) }

// ByGroup returns a file for each group that the entries name. The key "" has the entries without a group.
func (f *File) ByGroup() map[string]*File {
	files := map[string]*File{}
	for _, e := range f.Entries {
		if files[e.Group] == nil {
			files[e.Group] = &File{Name: f.Name, IsJSON: f.IsJSON}
		}
		files[e.Group].Entries = append(files[e.Group].Entries, e)
	}
	return files
}

// For returns the entries of one group, with each partition once. Entries without a group count too. others has the groups whose
// entries are left out. It is an error if no entry is left, or if a partition has two different offsets.
func (f *File) For(group string) (own *File, others []string, err error) {
	own = &File{Name: f.Name, IsJSON: f.IsJSON}
	earlier := map[partition]Entry{}
	for _, e := range f.Entries {
		first, isRepeated := earlier[e.partition()]
		isOther := e.Group != "" && e.Group != group
		switch {
		case isOther && strings.EqualFold(strings.TrimSpace(e.Group), group): // spreadsheets capitalise what one types
			return nil, nil, fmt.Errorf("%s: the group is %s, and not %s; correct the name, or remove the entry",
				f.at(e.Line), quote(e.Group), quote(group))
		case isOther:
			others = append(others, quote(e.Group))
		case !isRepeated:
			earlier[e.partition()] = e
			own.Entries = append(own.Entries, e)
		case !sameOffset(first.Offset, e.Offset):
			return nil, nil, fmt.Errorf("%s: partition %d of topic %s has another offset in line %d; keep one of the two",
				f.at(e.Line), e.Partition, e.Topic, first.Line)
		}
	}
	others = lists.Distinct(others)
	if len(own.Entries) == 0 {
		return nil, nil, fmt.Errorf("%s: the file has offsets of %s, but none of group %s; to copy offsets, change the name in the file",
			f.at(f.Entries[0].Line), text.List(others, maxNames), quote(group))
	}
	return own, others, nil
}

const maxNames = 5

type partition struct {
	topic  string
	number int32
}

func (e Entry) partition() partition { return partition{topic: e.Topic, number: e.Partition} }

func sameOffset(a, b *int64) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

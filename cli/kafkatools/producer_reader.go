package kafkatools

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/records"
)

// lineReader turns lines into records, as Kafka's LineMessageReader does. A line has headers, a key and a value, in this order.
type lineReader struct {
	hasHeaders, hasKey bool
	ignoreErrors       bool // a line without a separator lacks that part
	headersEnd, keyEnd string
	betweenHeaders     *regexp.Regexp
	headerNameEnd      string
	null               *string // the text that stands for null, if there is one
}

// newLineReader removes the properties that it uses from f, so that the caller can warn of the rest.
func newLineReader(f format) (*lineReader, error) {
	r := &lineReader{
		hasHeaders:    f.takeBool("parse.headers", false),
		hasKey:        f.takeBool("parse.key", false),
		ignoreErrors:  f.takeBool("ignore.error", false),
		headersEnd:    f.take("headers.delimiter", "\t"),
		keyEnd:        f.take("key.separator", "\t"),
		headerNameEnd: f.take("headers.key.separator", ":"),
	}
	if _, found := f["null.marker"]; found {
		r.null = new(f.take("null.marker", ""))
	}
	between := f.take("headers.separator", ",")
	if between == r.headersEnd || between == r.headerNameEnd || r.headersEnd == r.headerNameEnd {
		return nil, errors.New("headers.delimiter, headers.separator and headers.key.separator must differ")
	}
	for _, separator := range []string{between, r.headersEnd, r.headerNameEnd, r.keyEnd} {
		if r.isNull(separator) {
			return nil, errors.New("null.marker must differ from the separators")
		}
	}
	var err error
	r.betweenHeaders, err = regexp.Compile(between)
	if err != nil {
		return nil, fmt.Errorf("headers.separator is no regular expression: %w", err)
	}
	return r, nil
}

func (r *lineReader) isNull(text string) bool { return r.null != nil && text == *r.null }

func (r *lineReader) bytesOf(text string) []byte {
	if r.isNull(text) {
		return nil
	}
	return []byte(text)
}

func (r *lineReader) parse(line []byte) (*kgo.Record, error) {
	record := &kgo.Record{}
	rest := string(line)
	if r.hasHeaders {
		headers, after, found := strings.Cut(rest, r.headersEnd)
		switch {
		case found:
			parsed, err := r.parseHeaders(headers)
			if err != nil {
				return nil, err
			}
			record.Headers = parsed
			rest = after
		case !r.ignoreErrors:
			return nil, fmt.Errorf("it lacks the headers.delimiter %q", r.headersEnd)
		}
	}
	if r.hasKey {
		key, after, found := r.cutKey(rest)
		switch {
		case found:
			record.Key = r.bytesOf(key)
			rest = after
		case !r.ignoreErrors:
			return nil, fmt.Errorf("it lacks the key.separator %q", r.keyEnd)
		}
	}
	record.Value = r.bytesOf(rest)
	return record, nil
}

// cutKey looks for the separator as it is written, like Kafka. If the text lacks it, escapes such as \t count, as in gracchus produce.
func (r *lineReader) cutKey(text string) (key, rest string, found bool) {
	separator := r.keyEnd
	if !strings.Contains(text, separator) {
		if unescaped, err := records.ParseDelimiter("property", separator); err == nil {
			separator = unescaped
		}
	}
	return strings.Cut(text, separator)
}

func (r *lineReader) parseHeaders(text string) (headers []kgo.RecordHeader, err error) {
	if r.isNull(text) {
		return nil, nil
	}
	pairs := r.betweenHeaders.Split(text, -1)
	for text != "" && len(pairs) > 0 && pairs[len(pairs)-1] == "" { // Java drops empty parts at the end
		pairs = pairs[:len(pairs)-1]
	}
	for _, pair := range pairs {
		name, value, found := strings.Cut(pair, r.headerNameEnd)
		switch {
		case !found && r.ignoreErrors:
			headers = append(headers, kgo.RecordHeader{Key: name})
		case !found:
			return nil, fmt.Errorf("the header %q lacks the headers.key.separator %q", pair, r.headerNameEnd)
		case r.isNull(name):
			return nil, errors.New("the name of a header is the null.marker, and cannot be null")
		default:
			headers = append(headers, kgo.RecordHeader{Key: name, Value: r.bytesOf(value)})
		}
	}
	return headers, nil
}

package records

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// inputRecord is a record with its place in the input, or the error that ends the input.
type inputRecord struct {
	record *kgo.Record
	what   string // for errors: "line 5", or the name of a file
	err    error
}

// readLines sends a record for each line, until send returns false. With --delimiter, a line is the text between two
// delimiters. limit is the longest allowed line, in bytes.
func readLines(in io.Reader, limit int, f produceFlags, send func(inputRecord) bool) {
	var l *lines
	if f.hasDelimiter {
		l = newParts(in, f.delimiter, limit)
	} else {
		l = newLines(in, limit)
	}
	for {
		line, err := l.next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			send(inputRecord{err: err})
			return
		}
		if f.skips(line) {
			continue
		}
		what := fmt.Sprint("line ", l.number)
		r, err := f.record(line)
		if err != nil {
			err = fmt.Errorf("%s: %w", what, err)
		}
		if !send(inputRecord{record: r, what: what, err: err}) {
			return
		}
	}
}

// skips reports whether a line is ignored. That is true only of a blank line that cannot be a record, because the format is JSON
// or because the line lacks a separator.
func (f *produceFlags) skips(line []byte) bool {
	if len(bytes.TrimSpace(line)) > 0 {
		return false
	}
	if f.custom.Parse != nil {
		_, err := f.custom.Parse(line)
		return err != nil
	}
	lacksSeparator := f.keySeparator != "" && !bytes.Contains(line, []byte(f.keySeparator))
	return f.format == "json" || lacksSeparator
}

// record turns a line into a record.
func (f *produceFlags) record(line []byte) (r *kgo.Record, err error) {
	switch {
	case f.custom.Parse != nil:
		r, err = f.custom.Parse(line)
	case f.format == "json":
		r, err = parseJSONRecord(line)
	default:
		r, err = f.textRecord(line)
	}
	if err != nil {
		return nil, err
	}
	f.complete(r)
	return r, nil
}

func (f *produceFlags) textRecord(line []byte) (*kgo.Record, error) {
	r := &kgo.Record{Value: line}
	if f.keySeparator != "" {
		key, value, found := strings.Cut(string(line), f.keySeparator)
		if !found {
			return nil, fmt.Errorf("it has no key, because --key-separator %q is missing", f.keySeparator)
		}
		r.Key = []byte(key)
		r.Value = []byte(value)
	}
	if f.hasNull && string(r.Value) == f.null {
		r.Value = nil
	}
	if f.hasNull && string(r.Key) == f.null {
		r.Key = nil
	}
	return r, nil
}

// complete adds what the flags say for all records.
func (f *produceFlags) complete(r *kgo.Record) {
	if f.hasKey {
		r.Key = []byte(f.key)
	}
	r.Partition = f.partition // the producer uses it only if --partition is given
	r.Headers = append(r.Headers, f.parsedHeaders...)
	f.timer.apply(r) // adds the header for --delay or --at
}

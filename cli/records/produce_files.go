package records

import (
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readFiles sends a record for each file, until send returns false. The name "-" stands for the standard input.
func readFiles(stdin io.Reader, files []string, limit int64, f produceFlags, send func(inputRecord) bool) {
	for _, name := range files {
		r, err := fileRecord(stdin, name, limit, f)
		if !send(inputRecord{record: r, what: name, err: err}) {
			return
		}
	}
}

// fileRecord turns a whole file into a record.
func fileRecord(stdin io.Reader, name string, limit int64, f produceFlags) (*kgo.Record, error) {
	value, err := readWhole(stdin, name, limit)
	if err != nil {
		return nil, err
	}
	r := &kgo.Record{Value: value}
	if f.format == "json" {
		r, err = parseJSONRecord(value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	f.complete(r)
	return r, nil
}

func readWhole(stdin io.Reader, name string, limit int64) ([]byte, error) {
	in := stdin
	if name == "-" {
		name = "standard input"
	} else {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		in = file
	}
	value, err := io.ReadAll(io.LimitReader(in, limit+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if int64(len(value)) > limit {
		return nil, fmt.Errorf("%s is larger than %d bytes, %w", name, limit, errAboveLimit)
	}
	return value, nil
}

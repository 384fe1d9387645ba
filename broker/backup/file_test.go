package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// content is a backup with its nodes in a list.
type content struct {
	Summary
	nodes []Node
}

func (c content) file(t testing.TB) []byte {
	t.Helper()
	var out bytes.Buffer
	err := c.write(&out, func(add func(Node) error) (err error) {
		for _, n := range c.nodes {
			err = errors.Join(err, add(n))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func (c content) snapshot(t testing.TB) *Snapshot {
	t.Helper()
	s, err := Read(t.Context(), bytes.NewReader(c.file(t)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func parse(data []byte) (c content, err error) {
	s, err := Read(context.Background(), bytes.NewReader(data))
	if err != nil {
		return c, err
	}
	c.Summary = s.Summary
	err = s.each(context.Background(), "", func(n Node) error {
		c.nodes = append(c.nodes, n)
		return nil
	})
	return c, err
}

func written(t testing.TB) ([]byte, content) {
	t.Helper()
	s := content{Summary{Created: time.Unix(1_790_000_000, 0).UTC(), Program: "9.9", Cluster: "abc", Owner: "sasl:kafka", Nodes: 4}, []Node{
		{Path: "/brokers"},
		{Path: "/brokers/seqid", Data: []byte{}, Stat: session.Stat{Version: 3}},
		{Path: "/config/users/<default>", Data: []byte(`{"version":1,"config":{"a":"ü & \u2028"}}`)},
		{Path: "/consumers/x", Data: []byte{0xff, 0, '\n'}},
	}}
	return s.file(t), s
}

// People open files in editors, which save them in their own way. The content is the same.
func TestBackupsAsPeopleSaveThem(t *testing.T) {
	data, want := written(t)
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(string(data))) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, saved := range map[string][]byte{
		"as written":                data,
		"with a byte order mark":    append([]byte("\ufeff"), data...),
		"with lines of Windows":     bytes.ReplaceAll(data, []byte("\n"), []byte("\r\n")),
		"in UTF-16":                 wide,
		"without the last line end": bytes.TrimSuffix(data, []byte("\n")),
		"with an empty line more":   append(bytes.Clone(data), '\n'),
	} {
		if got, err := parse(saved); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

// A part of a backup must never be restored: the missing topics would be gone.
func TestDamagedBackups(t *testing.T) {
	data, _ := written(t)
	for n := range len(data) - 1 {
		if _, err := parse(data[:n]); err == nil {
			t.Fatalf("the first %d of %d bytes are accepted", n, len(data))
		}
	}
	for i := range data {
		changed := bytes.Clone(data)
		changed[i] ^= 1
		if got, err := parse(changed); err == nil {
			t.Fatalf("a changed byte at %d is accepted: %+v", i, got)
		}
	}
	lines := strings.SplitAfter(string(data), "\n")
	for name, test := range map[string]struct{ content, want string }{
		"empty":             {"", "it has only 0 bytes"},
		"cut off":           {strings.Join(lines[:3], ""), "its end is missing"},
		"a line is missing": {strings.Join(append(lines[:2:2], lines[3:]...), ""), "somebody has changed it"},
		"twice":             {string(data) + string(data), "two files were probably joined"},
		"other file":        {"broker.id=1\nlisteners=PLAINTEXT://:9092\n", errNoBackup.Error()},
		"compressed":        {"\x1f\x8b\x08", "gunzip"},
		"newer":             {strings.Replace(string(data), `"format":1`, `"format":2`, 1), "use Gracchus 9.9, which wrote it"},
	} {
		if _, err := parse([]byte(test.content)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	data, _ := written(f)
	f.Add(data)
	real, err := os.ReadFile("testdata/cluster.backup") // of a running broker
	if err != nil {
		f.Fatal(err)
	}
	f.Add(real)
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := parse(data)
		if err != nil {
			return
		}
		if again, err := parse(s.file(t)); err != nil || len(again.nodes) != len(s.nodes) {
			t.Fatalf("%v after writing it again", err)
		}
	})
}

// endless repeats a text, and counts the bytes that were read.
type endless struct {
	text string
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	if e.read > 2*maxLineBytes {
		return 0, errors.New("the reader does not stop")
	}
	for i := range p {
		p[i] = e.text[(e.read+i)%len(e.text)]
	}
	e.read += len(p)
	return len(p), nil
}

func TestReadRefusesOtherFilesEarly(t *testing.T) {
	race.SkipSequential(t)
	const header = `{"kind":"gracchus-backup","format":1}` + "\n"
	for _, c := range []struct {
		begin, rest, want string
		most              int
	}{
		{"", "\x00", "no backup", maxHeaderBytes},
		{"", "a line of a log\n", "no backup", maxHeaderBytes},
		{"", `{"kind":"other"}` + "\n", "no backup", maxHeaderBytes},
		{"\x1f\x8b", "x", "gunzip", maxHeaderBytes},
		{header, "a line of a log\n", "line 2 of the backup is damaged", maxHeaderBytes},
		{header, "x", "line 2 of the backup is damaged: it has more than 64 MiB", maxLineBytes + 2*maxHeaderBytes},
	} {
		rest := &endless{text: c.rest}
		if _, err := Read(t.Context(), io.MultiReader(strings.NewReader(c.begin), rest)); err == nil || !strings.Contains(err.Error(), c.want) || rest.read > c.most {
			t.Errorf("%q and %q: %v after %d bytes, want %q after at most %d", c.begin, c.rest, err, rest.read, c.want, c.most)
		}
	}
}

func TestReadAcceptsLargeBackups(t *testing.T) {
	file := bytes.NewBuffer(content{nodes: []Node{{Path: "/a", Data: bytes.Repeat([]byte("\u010a"), 3*maxHeaderBytes)}, {Path: "/b"}}}.file(t))
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(file.String())) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, content := range map[string][]byte{"UTF-8": file.Bytes(), "UTF-16": wide, "CRLF": bytes.ReplaceAll(file.Bytes(), []byte("\n"), []byte("\r\n"))} {
		if _, err := parse(content); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

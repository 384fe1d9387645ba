package offsetreset

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"unicode/utf16"
)

// read returns the entries of group g, each as topic:partition=offset@line.
func read(content string) (string, error) {
	f, err := ReadFile("f", strings.NewReader(content))
	if err != nil {
		return "", err
	}
	own, _, err := f.For("g")
	if err != nil {
		return "", err
	}
	var entries []string
	for _, e := range own.Entries {
		offset := "none"
		if e.Offset != nil {
			offset = fmt.Sprint(*e.Offset)
		}
		entries = append(entries, fmt.Sprintf("%s:%d=%s@%d", e.Topic, e.Partition, offset, e.Line))
	}
	return strings.Join(entries, " "), nil
}

func asPowerShellSaves(content string) string {
	saved := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(content, "\n", "\r\n"))) {
		saved = append(saved, byte(unit), byte(unit>>8))
	}
	return string(saved)
}

const savedJSON = `[
  {
    "group": "g", "topic": "t", "partition": 0,
    "offset": 9007199254740993, "newOffset": 7, "newLag": 0
  },
  {"group": "g", "topic": "t", "partition": 1, "offset": null, "newOffset": 7}
]
`

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const two = "t:0=5@1 u:1=6@2"
	for content, want := range map[string]string{
		savedJSON:                    "t:0=9007199254740993@2 t:1=none@6",
		asPowerShellSaves(savedJSON): "t:0=9007199254740993@2 t:1=none@6",
		"# mine\n" + savedJSON:       "t:0=9007199254740993@3 t:1=none@7",
		`{"topic":"t","partition":0,"offset":5}` + "\n" + `{"topic":"u","partition":"1","offset":"6"}`: two,

		"t,0,5\n\"u\",1,6\n\n":                                     two,
		"\ufefft,0,5\r\nu,1,6":                                     two,
		"t,0,5\ru,1,6\r":                                           two,
		asPowerShellSaves("t,0,5\nu,1,6\n"):                        two,
		"g;t;0;5;;\ng;u;1;6;;\n;;;;;\n":                            two,
		"t\t0\t5\n u \t1\t6\t\n":                                   two,
		" t , 0 , 5 \n\"u\", \"1\", \"6\"\n":                       two,
		"t,0,5\nu,1,6\nt,0,5\n":                                    two,
		"g,t,0,5\ng,u,1,6\nh,u,1,7\n":                              two,
		"a;b;c,t,0,1\ng,t,0,5":                                     "t:0=5@2",
		"\"a, \"\"b\"\"\",t,0,1\ng,t,0,5":                          "t:0=5@2",
		"[a],t,0,1\ng,t,0,5":                                       "t:0=5@2",
		"# a, \"b\nTopic;Partition;Offset\nt;0;5":                  "t:0=5@3",
		"# mine\nLAG,CURRENT-OFFSET,PARTITION,TOPIC,NOTE\n1,5,0,t": "t:0=5@3",
		"topic,partition,new offset,offset\nt,0,9,5":               "t:0=5@2",
		"topic,partition,new-offset\nt,0,5":                        "t:0=5@2",
		"#t;0;1;;\nt;0;5;;":                                        "t:0=5@2",
	} {
		if got, err := read(content); got != want || err != nil {
			t.Errorf("%q: got %q and %v, want %q", content, got, err, want)
		}
	}
}

func TestMistakesInFiles(t *testing.T) {
	const entry = `{"topic": "t", "partition": 0, "offset": 5}`
	for content, want := range map[string]string{
		"":                             "f has no offsets",
		"[]\n":                         "f has no offsets",
		"topic,partition,offset\n\n":   "f has no offsets",
		"t\x00,\x000\x00":              "f is not text",
		"t,0,5\n\nt,1,1.2E+10":         `line 3: the offset "1.2E+10" may have been rounded`,
		"t;0;1,2E+10":                  `line 1: the offset "1,2E+10" may have been rounded`,
		"t;0;1.234":                    `line 1: the offset is "1.234"`,
		"t,0,5\nt,1,1,234":             "line 2: \"t,1,1,234\" has 4 values, but the first row has 3",
		"t,0,5\nt,1,":                  "line 2: \"t,1,\" has 2 values",
		"t,0,-1":                       `line 1: the offset is "-1"`,
		"t,0,9223372036854775808":      "line 1: the offset \"9223372036854775808\" is too large",
		"t,2147483648,0":               "line 1: the partition \"2147483648\" is too large",
		"t\t\t5":                       "line 1: the partition is missing",
		"a b,0,5":                      `line 1: no topic can have the name "a b"`,
		"g,t,0,5\nG,t,1,5":             `line 2: the group is "G", and not "g"`,
		"g,t,0,5\n\"g \",t,1,5":        `line 2: the group is "g "`,
		"g,t,0,5\n,t,1,5":              "line 2: the group is missing",
		"t,0,5\n\"t,1,5\nt,2,5":        "line 2: a quote is not closed",
		"t,0,5\nt,1,5\nt,0,6":          "line 3: partition 0 of topic t has another offset in line 1",
		"h,t,0,5\n#g,t,0,5":            `line 1: the file has offsets of "#g", "h", but none of group "g"`,
		"t\t0\t5\t7\t0":                "need a header row",
		"t,0,5\nError: it has failed":  "line 2: \"Error: it has failed\" has 1 value",
		"[\n" + entry + ",\n":          "line 2: the JSON is cut off",
		"[\n" + entry + "\n" + entry:   "line 3: this is not valid JSON",
		"[\n" + entry + ",\n]":         "line 3: this is not valid JSON",
		"[{\n\"topic\": \"t\",\n'x'}]": "line 3: this is not valid JSON",
		"[\n" + entry + "]\nrest":      "line 3: this is not valid JSON",
		"[\n" + entry + ",\n5]":        "line 3: an entry must look like",
		"[\n{\"topic\": \"t\", \"partition\": 0, \"newOffset\": 5}]": "line 2: the offset is missing",
		`[{"topic": "t", "partition": null, "offset": 5}]`:           `line 1: the partition is "null"`,
		strings.ReplaceAll(savedJSON, `"g"`, `"h"`):                  `line 2: the file has offsets of "h"`,
	} {
		if got, err := read(content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q and %v, want the error %q", content, got, err, want)
		}
	}
}

func TestAmbiguousHeader(t *testing.T) {
	for name, c := range map[string]struct{ header, want string }{
		"two kinds of offsets": {header: "topic,partition,CURRENT-OFFSET,NEW-OFFSET", want: `"CURRENT-OFFSET" and "NEW-OFFSET"`},
		"one name twice":       {header: "topic,partition,offset,Offset", want: `"offset" and "Offset"`},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := read(c.header + "\nt,0,5,9\n")
			want := "f, line 1: the header has both " + c.want + "; remove the column that is not meant"
			if err == nil || err.Error() != want {
				t.Errorf("got %q and %v, want the error %q", got, err, want)
			}
		})
	}
}

// Kafka 3.9.2 and 4.3.1 print the first four lines beside their rows.
func TestLinesThatAreNoOffsets(t *testing.T) {
	for name, other := range map[string]string{
		"dry run":           "WARN: No action will be performed as the --execute option is missing.\n",
		"log with a time":   "[2027-01-08 16:16:10,637] WARN New offset (999) is higher than latest offset for topic partition t-0.\n",
		"log with a thread": "[main] WARN org.apache.kafka.tools.OffsetsUtils - New offset (999) is higher than latest offset\n",
		"active group":      "Error: Assignments can only be reset if the group 'h' is inactive, but the current state is Stable.\n",
		"our warning":       "warning: f also has offsets of \"h\", which stay as they are\n",
		"hint for Excel":    "sep=;\n",
	} {
		for place, c := range map[string]struct{ content, line string }{
			"before CSV":  {content: other + "g,t,0,5\n", line: "f, line 1: "},
			"after CSV":   {content: "g,t,0,5\n" + other, line: "f, line 2: "},
			"before JSON": {content: other + savedJSON, line: "f, line 1: "},
		} {
			t.Run(name+"/"+place, func(t *testing.T) {
				got, err := read(c.content)
				if err == nil {
					t.Fatalf("got %q, want an error", got)
				}
				if !strings.HasPrefix(err.Error(), c.line) {
					t.Errorf("%q does not begin with %q", err, c.line)
				}
				if !strings.Contains(err.Error(), removeOtherLines) {
					t.Errorf("%q lacks the remedy", err)
				}
			})
		}
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestEndlessFile(t *testing.T) {
	_, err := ReadFile("f", io.MultiReader(strings.NewReader("t,0,5"), endless{}))
	if err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("got %v", err)
	}
}

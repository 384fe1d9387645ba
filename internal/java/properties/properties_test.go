package properties

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"maps"
	"os"
	"strings"
	"testing"
	"unicode/utf16"
)

type recordedFile struct {
	File, Error string
	Properties  map[string]string
}

// recorded returns random files with the properties that java.util.Properties read from them.
// testdata/RecordProperties.java recorded them.
func recorded(t testing.TB) (all []recordedFile) {
	t.Helper()
	f, err := os.Open("testdata/recorded.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var one recordedFile
		if err := json.Unmarshal(lines.Bytes(), &one); err != nil {
			t.Fatal(err)
		}
		all = append(all, one)
	}
	if lines.Err() != nil || len(all) < 1000 {
		t.Fatalf("the recording has %d files, error %v; want at least 1000", len(all), lines.Err())
	}
	return all
}

// bytesOf converts the characters of a recorded file back into its bytes.
func bytesOf(text string) []byte {
	var data []byte
	for _, r := range text {
		data = append(data, byte(r))
	}
	return data
}

func TestFilesAreReadAsJavaReadsThem(t *testing.T) {
	for _, want := range recorded(t) {
		got, err := Parse(bytesOf(want.File))
		// If a file ends with a single backslash, Java returns a property without a name, unless CR
		// LF follows.
		delete(got, "")
		delete(want.Properties, "")
		if (err != nil) != (want.Error != "") {
			t.Errorf("%q: %v, where Java says %q", want.File, err, want.Error)
		} else if err == nil && !maps.Equal(got, want.Properties) {
			t.Errorf("%q\n got %q\nwant %q", want.File, got, want.Properties)
		}
	}
}

// A byte order mark changes only the encoding of letters.
func TestFilesWithAByteOrderMark(t *testing.T) {
	const text = "broker.id=7\r\nbroker.rack=caf\u00e9 \U0001F600\r\nlog.dirs=/a,\\\r\n  /b\r\n"
	want := map[string]string{"broker.id": "7", "broker.rack": "caf\u00e9 \U0001F600", "log.dirs": "/a,/b"}
	utf16Of := func(order binary.AppendByteOrder) (data []byte) {
		for _, u := range utf16.Encode([]rune("\ufeff" + text)) {
			data = order.AppendUint16(data, u)
		}
		return data
	}
	for name, data := range map[string][]byte{
		"UTF-8": []byte("\ufeff" + text), "UTF-16LE": utf16Of(binary.LittleEndian), "UTF-16BE": utf16Of(binary.BigEndian),
	} {
		for _, parse := range []func([]byte) (map[string]string, error){Parse, ParseUTF8} {
			if got, err := parse(data); err != nil || !maps.Equal(got, want) {
				t.Errorf("%s: got %q, error %v; want %q", name, got, err, want)
			}
		}
		if !Marked(data) {
			t.Errorf("%s: Marked does not see the byte order mark", name)
		}
	}
	if got, err := ParseUTF8([]byte(text)); err != nil || !maps.Equal(got, want) || Marked([]byte(text)) {
		t.Errorf("UTF-8 without a mark: got %q, error %v; want %q", got, err, want)
	}
}

func TestErrorsSayWhatIsWrong(t *testing.T) {
	for text, contains := range map[string]string{
		"a=1\n\nb=\\\n\\u12\n":                "line 3: a \\u is not followed by four hexadecimal digits",
		"\ufeffa=1\nb=\xe9\n":                 "line 2: the file is not all UTF-8",
		"\xff\xfea":                           "ends within a character",
		"\xff\xfe\x00\x00a\x00\x00\x00":       "UTF-32",
		"\x00\x00\xfe\xff\x00\x00\x00a":       "UTF-32",
		"a\x00=\x001\x00\n\x00":               "UTF-16 without a byte order mark",
		"\ufeffa=\x00":                        "NUL bytes",
		"a=" + strings.Repeat("x", 9) + "\\u": "line 1",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), contains) {
			t.Errorf("%q: %v, want …%s…", text, err, contains)
		}
	}
}

func FuzzParse(f *testing.F) {
	for i, one := range recorded(f) {
		if i%20 == 0 {
			f.Add(bytesOf(one.File))
		}
	}
	f.Add([]byte("\ufeffa=1"))
	f.Add([]byte("\xff\xfea\x00=\x001\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, parse := range []func([]byte) (map[string]string, error){Parse, ParseUTF8} {
			found, err := parse(data)
			if err == nil && len(found) > len(data) {
				t.Errorf("%d properties from %d bytes", len(found), len(data))
			}
		}
	})
}

func TestAlike(t *testing.T) {
	for _, name := range []string{"Broker.ID", "broker_id", "broker-id", "brokerId", "BROKER.ID", "broker.id\u00a0", "\ufeffbroker.id"} {
		if !Alike(name, "broker.id") {
			t.Errorf("%q is not recognized as broker.id", name)
		}
	}
	if Alike("broker.idx", "broker.id") || Alike("broker.id1", "broker.id") {
		t.Error("broker.idx or broker.id1 is taken for broker.id")
	}
}

func TestReadAsUTF8(t *testing.T) {
	for text, want := range map[string]string{"/caf\u00c3\u00a9": "/café", "/café": "", "/cafe": "", "/漢": "", "": ""} {
		if got, ok := ReadAsUTF8(text); ok != (want != "") || ok && got != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, ok, want)
		}
	}
}

func TestText(t *testing.T) {
	for data, want := range map[string]string{"caf\u00e9\n": "café\n", "\ufeffx": "x", "\xff\xfex\x00": "x", "": ""} {
		if got, err := Text([]byte(data)); err != nil || got != want {
			t.Errorf("%q: got %q, error %v; want %q", data, got, err, want)
		}
	}
	if _, err := Text([]byte("caf\xe9")); err == nil {
		t.Error("text that is not UTF-8 was accepted")
	}
}

package protocol

import (
	"bytes"
	"errors"
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
)

// TestHeadersAgainstKmsg encodes the header of every key and version, and
// compares what has tagged fields with kmsg.
func TestHeadersAgainstKmsg(t *testing.T) {
	keys := 0
	for key := APIKey(0); int(key) < len(firstFlexible); key++ {
		req := kmsg.RequestForKey(int16(key))
		if req == nil {
			continue // kmsg leaves out a few that only KRaft's controllers use
		}
		keys++
		for v := int16(0); v <= req.MaxVersion(); v++ {
			req.SetVersion(v)
			if isFlexible(key, v) != req.IsFlexible() {
				t.Errorf("%v version %d: flexible %v, want %v", key, v, isFlexible(key, v), req.IsFlexible())
			}
			frame := requestFrame(t, 7, "client", req)
			formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("client"))
			// kmsg forgets size and body of the one request without client id.
			bare := key == ControlledShutdown && v == 0
			if want := formatter.AppendRequest(nil, req, 7); !bare && !bytes.Equal(frame, want) {
				t.Errorf("%v version %d: %x, want %x", key, v, frame, want)
			}
			h, body, err := ParseRequestHeader(frame[4:])
			hasClient := key != ControlledShutdown || v != 0
			wantHeader := RequestHeader{Key: key, Version: v, CorrelationID: 7}
			if hasClient {
				wantHeader.ClientID = "client"
			}
			if err != nil || h != wantHeader || !bytes.Equal(body, req.AppendTo(nil)) {
				t.Errorf("%v version %d: header %+v, body %x, error %v; want %+v", key, v, h, body, err, wantHeader)
			}
			response := AppendResponseHeader([]byte{9}, key, v, 0x01020304)
			wantResponse := []byte{9, 1, 2, 3, 4}
			if key != ApiVersions && req.ResponseKind().IsFlexible() {
				wantResponse = append(wantResponse, 0)
			}
			if !bytes.Equal(response, wantResponse) {
				t.Errorf("%v version %d: response header %x, want %x", key, v, response, wantResponse)
			}
		}
	}
	if keys < 80 {
		t.Errorf("%d keys were compared, want at least 80", keys)
	}
}

func TestAppendRequestKeepsTheBytesBefore(t *testing.T) {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(12)
	one := requestFrame(t, 1, "c", req)
	two, err := AppendRequest(bytes.Clone(one), 1, "c", req)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(two, append(bytes.Clone(one), one...)) {
		t.Errorf("two requests were encoded as %x, want %x twice", two, one)
	}
}

func TestParseRequestHeaderRefuses(t *testing.T) {
	for _, c := range []struct {
		name  string
		frame string
		err   error
	}{
		{"empty", "", ErrMalformed},
		{"no correlation id", "\x00\x03\x00\x00\x00\x00\x00", ErrMalformed},
		{"unknown key", "\x03\xe8\x00\x02\x00\x00\x00\x05", ErrUnknownAPIKey},
		{"negative key", "\xff\xff\x00\x02\x00\x00\x00\x05", ErrUnknownAPIKey},
		{"negative version", "\x00\x03\xff\xff\x00\x00\x00\x05\x00\x00", ErrMalformed},
		{"no client id", "\x00\x03\x00\x00\x00\x00\x00\x05", ErrMalformed},
		{"client id cut off", "\x00\x03\x00\x00\x00\x00\x00\x05\x00\x03ab", ErrMalformed},
		{"no tags", "\x00\x03\x00\x09\x00\x00\x00\x05\xff\xff", ErrMalformed},
		{"tags cut off", "\x00\x03\x00\x09\x00\x00\x00\x05\xff\xff\x01\x00\x05ab", ErrMalformed},
		{"four billion tags", "\x00\x03\x00\x09\x00\x00\x00\x05\xff\xff\xff\xff\xff\xff\x0f", ErrMalformed},
		{"tag count of 36 bits", "\x00\x03\x00\x09\x00\x00\x00\x05\xff\xff\xff\xff\xff\xff\x1f", ErrMalformed},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, body, err := ParseRequestHeader([]byte(c.frame))
			if !errors.Is(err, c.err) || body != nil {
				t.Errorf("header %+v, body %v, error %v; want %v", h, body, err, c.err)
			}
			if errors.Is(err, ErrUnknownAPIKey) && (h.Version != 2 || h.CorrelationID != 5) {
				t.Errorf("the header %+v lacks the version or the correlation id", h)
			}
		})
	}
}

func TestParseRequestHeaderSkipsTags(t *testing.T) {
	h, body, err := ParseRequestHeader([]byte("\x00\x03\x00\x09\x00\x00\x00\x05\x00\x00\x02\x00\x02ab\x80\x01\x00body"))
	if err != nil || string(body) != "body" || h.ClientID != "" {
		t.Errorf("header %+v, body %q, error %v; want an empty client id and the body after the tags", h, body, err)
	}
}

func TestParseRequestHeaderReusesClientID(t *testing.T) {
	frame := requestFrame(t, 1, "a client with a long id", kmsg.NewPtrMetadataRequest())[4:]
	h, _, _ := ParseRequestHeader(frame)
	allocs := testing.AllocsPerRun(100, func() {
		again, _, err := ParseRequestHeaderReusing(frame, h.ClientID)
		if err != nil || again != h {
			t.Fatal(again, err)
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations, want none", allocs)
	}
}

// The constants have Kafka's spelling. A new version of kmsg must not change the labels of metrics.
func TestAPIKeyNames(t *testing.T) {
	source, err := os.ReadFile("apikey.go")
	if err != nil {
		t.Fatal(err)
	}
	names := map[APIKey]string{999: "APIKey(999)", -1: "APIKey(-1)"}
	for _, constant := range regexp.MustCompile(`(\w+) +APIKey = (\d+)`).FindAllStringSubmatch(string(source), -1) {
		key, _ := strconv.Atoi(constant[2])
		names[APIKey(key)] = constant[1]
	}
	if names[Produce] != "Produce" || len(names) < 90 {
		t.Fatalf("the constants were not found: %v", names)
	}
	for key, want := range names {
		if got := key.String(); got != want {
			t.Errorf("key %d is %q, want %q", int16(key), got, want)
		}
	}
}

func FuzzParseRequestHeader(f *testing.F) {
	for _, v := range []int16{0, 9} {
		req := kmsg.NewPtrMetadataRequest()
		req.SetVersion(v)
		f.Add(requestFrame(f, 1, "c", req)[4:])
	}
	f.Add([]byte{0, 7, 0, 0, 0, 0, 0, 1})
	for _, frame := range traffic.Kafka(f) {
		if !frame.Response {
			f.Add(frame.Bytes)
		}
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		h, body, err := ParseRequestHeader(frame)
		if err != nil {
			return
		}
		if !bytes.HasSuffix(frame, body) || len(h.ClientID) > len(frame) {
			t.Fatalf("header %+v with body %x, which are not parts of the frame", h, body)
		}
	})
}

func requestFrame(tb testing.TB, correlationID int32, clientID string, req kmsg.Request) []byte {
	tb.Helper()
	frame, err := AppendRequest(nil, correlationID, clientID, req)
	if err != nil {
		tb.Fatal(err)
	}
	return frame
}

package protocol

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var tooLong = strings.Repeat("x", math.MaxInt16+1)

func TestFlexibleConfigsAreEncodedAsByKmsg(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 200 {
		// The way through version 3 drops the tagged fields, and keeps all others.
		random := &kmsg.DescribeConfigsResponse{Version: 3}
		fill(r, reflect.ValueOf(random).Elem())
		resp := &kmsg.DescribeConfigsResponse{Version: 3}
		if err := resp.ReadFrom(random.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		resp.Version = resp.MaxVersion()
		got, err := AppendResponse(nil, resp)
		if err != nil {
			t.Fatal(err)
		}
		if want := resp.AppendTo(nil); !bytes.Equal(got, want) {
			t.Fatalf("got\n%x\nwant\n%x", got, want)
		}
	}
}

func configsWithValue(version int16, value string) *kmsg.DescribeConfigsResponse {
	configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: "report", Value: &value}}
	return &kmsg.DescribeConfigsResponse{Version: version, Resources: []kmsg.DescribeConfigsResponseResource{{Configs: configs}}}
}

func TestLongReportArrives(t *testing.T) {
	body, err := AppendResponse(nil, configsWithValue(4, tooLong))
	if err != nil {
		t.Fatal(err)
	}
	received := kmsg.DescribeConfigsResponse{Version: 4}
	if err := received.ReadFrom(body); err != nil {
		t.Fatal(err)
	}
	if got := *received.Resources[0].Configs[0].Value; got != tooLong {
		t.Errorf("the value has %d bytes, want %d", len(got), len(tooLong))
	}
}

func TestOtherLongStringsAreRefused(t *testing.T) {
	for name, resp := range map[string]kmsg.Response{
		"a report before the flexible version": configsWithValue(3, tooLong),
		"another flexible response":            &kmsg.FindCoordinatorResponse{Version: 3, ErrorMessage: &tooLong},
	} {
		if _, err := AppendResponse([]byte("header"), resp); !errors.Is(err, ErrLongString) {
			t.Errorf("%s: error %v", name, err)
		}
	}
	if err := WriteRequest(io.Discard, 1, "client", &kmsg.FindCoordinatorRequest{CoordinatorKey: tooLong}); !errors.Is(err, ErrLongString) {
		t.Errorf("a request: error %v", err)
	}
}

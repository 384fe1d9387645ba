package protocol

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Whatever kmsg writes, the shape must take to its last byte and no further, and kmsg
// must read it back through DecodeResponse.
func TestResponseShapesAgainstKmsg(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for key := range APIKey(len(responseShapes)) {
		for v := int16(0); v <= responseShapes[key].last && responseShapes[key].fields != nil; v++ {
			for range 30 {
				resp := kmsg.ResponseForKey(int16(key))
				fill(r, reflect.ValueOf(resp).Elem())
				resp.SetVersion(v)
				body := resp.AppendTo(nil)
				w := shapeWalker{left: math.MaxInt, r: wire.NewReader(body, isFlexible(key, v)), version: v}
				if w.structure(responseShapes[key].fields); w.err() != nil || w.r.Len() != 0 {
					t.Fatalf("%v version %d: after %d bytes %d are left, error %v\n%+v", key, v, len(body), w.r.Len(), w.err(), resp)
				}
				got := resp.RequestKind().ResponseKind()
				got.SetVersion(v)
				if err := DecodeResponse(got, body); err != nil {
					t.Fatalf("%v version %d: %v", key, v, err)
				}
				if again := got.AppendTo(nil); !bytes.Equal(again, body) {
					t.Fatalf("%v version %d: %x\nwas decoded and encoded as %x", key, v, body, again)
				}
				if err := DecodeResponse(got, body[:r.IntN(len(body))]); !errors.Is(err, ErrMalformed) {
					t.Fatalf("%v version %d, cut off: error %v, want ErrMalformed", key, v, err)
				}
			}
		}
	}
}

// What Kafka answers is taken.
func TestDecodeResponseOfKafka(t *testing.T) {
	decoded := 0
	for _, frame := range traffic.Kafka(t) {
		if !frame.Response || int(frame.Key) >= len(responseShapes) || responseShapes[frame.Key].fields == nil {
			continue
		}
		if frame.Version > responseShapes[frame.Key].last {
			continue // a version of ApiVersions that is refused, in version 0
		}
		resp := kmsg.ResponseForKey(frame.Key)
		resp.SetVersion(frame.Version)
		_, body, err := ParseResponseHeader(frame.Bytes, APIKey(frame.Key), frame.Version)
		if err != nil {
			t.Fatalf("%s: %v", frame.Origin, err)
		}
		if err := DecodeResponse(resp, body); err != nil {
			t.Errorf("%s: %v", frame.Origin, err)
		}
		decoded++
	}
	if decoded < 20 {
		t.Errorf("%d recorded responses were decoded, want at least 20", decoded)
	}
}

// watchedResponse counts the calls of its decoder, and decodes nothing.
type watchedResponse struct {
	kmsg.Response
	decodes int
}

func (r *watchedResponse) ReadFrom([]byte) error {
	r.decodes++
	return nil
}

// Tagged fields that are not there never reach kmsg's decoder, which would loop over all that are claimed.
func TestDecodeResponseIsCheapForLiars(t *testing.T) {
	for key := range APIKey(len(responseShapes)) {
		s := &responseShapes[key]
		if s.fields == nil || !isFlexible(key, s.last) {
			continue
		}
		resp := kmsg.ResponseForKey(int16(key))
		resp.SetVersion(s.last)
		body := resp.AppendTo(nil)
		watched := &watchedResponse{Response: resp}
		err := DecodeResponse(watched, append(body[:len(body)-1], 0xff, 0xff, 0xff, 0xff, 0x0f))
		if watched.decodes > 0 || !errors.Is(err, ErrMalformed) {
			t.Fatalf("%v: error %v after %d calls of the decoder, want ErrMalformed and no call", key, err, watched.decodes)
		}
	}
	resp := kmsg.NewPtrJoinGroupResponse()
	if err := DecodeResponse(resp, resp.AppendTo(nil)); !errors.Is(err, ErrUnknownAPIKey) {
		t.Errorf("a response that brokers do not send each other: error %v, want ErrUnknownAPIKey", err)
	}
}

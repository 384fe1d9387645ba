package relay

import (
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
)

func TestArrivalsNoticeWrongMessages(t *testing.T) {
	values, now := payload.Make(payload.MessageBytes, 1), time.UnixMilli(5000)
	a := newArrivals(3)
	if err := a.add(payload.Message(values, 0, 4990), now); err != nil || a.missing != 2 || a.lateMS[0] != 10 {
		t.Fatalf("a timer that is 10 ms late: error %v, arrivals %+v", err, a)
	}
	for want, value := range map[string][]byte{
		"message 0 arrived twice":   payload.Message(values, 0, 0),
		"timer 1 arrived 1ms early": payload.Message(values, 1, 5001),
		"message 3 was not sent":    payload.Message(values, 3, 0),
		"has 100 bytes":             payload.Message(values, 2, 0)[:100],
	} {
		if err := a.add(value, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

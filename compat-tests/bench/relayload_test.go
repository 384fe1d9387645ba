package main

import (
	"strings"
	"testing"
	"time"
)

func TestArrivalsNoticeWrongMessages(t *testing.T) {
	values, now := makeValues(messageBytes, 1), time.UnixMilli(5000)
	a := newArrivals(3)
	if err := a.add(message(values, 0, 4990), now); err != nil || a.missing != 2 || a.lateMS[0] != 10 {
		t.Fatalf("a timer that is 10 ms late: error %v, arrivals %+v", err, a)
	}
	for want, value := range map[string][]byte{
		"message 0 arrived twice":   message(values, 0, 0),
		"timer 1 arrived 1ms early": message(values, 1, 5001),
		"message 3 was not sent":    message(values, 3, 0),
		"has 100 bytes":             message(values, 2, 0)[:100],
	} {
		if err := a.add(value, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

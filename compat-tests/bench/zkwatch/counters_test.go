package zkwatch

import (
	"maps"
	"testing"
)

// Session a stays connected, b connects again, c ends, and d is the benchmark's own.
func TestRequestsBetweenTwoReadings(t *testing.T) {
	before, err := parseCounters("zk_packets_received\t100\n", `
 /127.0.0.1:1[1](queued=0,recved=10,sent=11,sid=0xa,lop=PING)
 /127.0.0.1:2[1](queued=0,recved=20,sent=21,sid=0xb,lop=PING)
 /127.0.0.1:3[1](queued=0,recved=30,sent=31,sid=0xc,lop=PING)
 /127.0.0.1:4[1](queued=0,recved=40,sent=41,sid=0xd,lop=PING)`)
	if err != nil {
		t.Fatal(err)
	}
	after, err := parseCounters("zk_packets_received\t120\n", `
 /127.0.0.1:1[1](queued=0,recved=17,sent=18,sid=0xa,lop=PING)
 /127.0.0.1:5[1](queued=0,recved=3,sent=3,sid=0xb,lop=PING)
 /127.0.0.1:4[1](queued=0,recved=45,sent=46,sid=0xd,lop=PING)
 /127.0.0.1:6[0](queued=0,recved=1,sent=0)`)
	if err != nil {
		t.Fatal(err)
	}
	got := after.since(before, 0xd)
	want := map[int64]float64{0xa: 7, 0xb: 3}
	if got.All != 15 || !maps.Equal(got.Sessions, want) {
		t.Errorf("%v requests, by session %v; want 15 and %v", got.All, got.Sessions, want)
	}
	if _, err := parseCounters("mntr is not executed because it is not in the whitelist.", ""); err == nil {
		t.Error("a refusal counts as counters")
	}
}

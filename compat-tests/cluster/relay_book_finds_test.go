package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestRelayBookFinds checks that the book finds each kind of wrong output.
func TestRelayBookFinds(t *testing.T) {
	sent := time.Now()
	forwarded := func(id, afterMS int, headers ...string) *kgo.Record {
		r := relayRecord("", 0, fmt.Sprint(id), nil, append(headers, fmt.Sprint("relay.source=in:0:", id))...)
		r.Timestamp = sent.Add(time.Duration(afterMS) * time.Millisecond)
		return r
	}
	book := &relayBook{messages: []*relayMessage{
		{order: true},
		{order: true},
		{order: true, delay: time.Second},
		{order: true, half: true, decision: "commit", answerAt: 2, decided: sent.Add(700 * time.Millisecond)},
		{order: true, half: true, decision: "rollback"},
		{order: true, delay: time.Second, decision: "cancel", inTime: true},
		{order: true, half: true, transaction: &relayTransaction{}},
	}}
	for _, m := range book.messages {
		m.sent = sent
	}
	for want, spoil := range map[string]func(o *relayOutput){
		"":                          func(*relayOutput) {},
		`is in [], want ["orders"]`: func(o *relayOutput) { o.orders = o.orders[1:] },
		`is in ["orders" "orders"]`: func(o *relayOutput) { o.orders = append(o.orders, forwarded(1, 0)) },
		`is in ["orders" "europe"]`: func(o *relayOutput) { o.europe = append(o.europe, forwarded(1, 0)) },
		"after the one from":        func(o *relayOutput) { o.orders[0], o.orders[1] = o.orders[1], o.orders[0] },
		"nobody has sent":           func(o *relayOutput) { o.orders[0].Value = []byte("other") },
		"(timer) is in orders 1 ms": func(o *relayOutput) { o.orders[2] = forwarded(2, 999) },
		"check) is in orders 1 ms":  func(o *relayOutput) { o.orders[3] = forwarded(3, 699) },
		"4 (half, rollback, sent":   func(o *relayOutput) { o.orders = append(o.orders, forwarded(4, 0)) },
		"6 (in an aborted":          func(o *relayOutput) { o.orders = append(o.orders, forwarded(6, 0)) },
		"transaction) has a check":  func(o *relayOutput) { o.checks = append(o.checks, forwarded(6, 300, "relay.check=1")) },
		"check 2 in the place of":   func(o *relayOutput) { o.checks = append(o.checks, o.checks[1]) },
		"only 1 of 2 checks":        func(o *relayOutput) { o.checks = o.checks[:1] },
		"check 2 after only 299ms":  func(o *relayOutput) { o.checks[1] = forwarded(3, 599, "relay.check=2") },
		"5 (timer with cancel, sent": func(o *relayOutput) {
			o.orders, o.failed = append(o.orders, forwarded(5, 1000)), append(o.failed, forwarded(5, 1000, "relay.error=unknown-id"))
		},
	} {
		found := relayOutput{
			orders: []*kgo.Record{forwarded(0, 0), forwarded(1, 0), forwarded(2, 1000), forwarded(3, 700)},
			checks: []*kgo.Record{forwarded(3, 300, "relay.check=1"), forwarded(3, 600, "relay.check=2")},
		}
		spoil(&found)
		if all := strings.Join(book.check(found), "\n"); (want == "") != (all == "") || !strings.Contains(all, want) {
			t.Errorf("the book says %q, want %q", all, want)
		}
	}
}

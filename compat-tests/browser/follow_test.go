package browser

import (
	"context"
	"fmt"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/memory"
	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// domNodes returns the number of nodes that the browser keeps, also outside of the page.
// Chromium keeps removed nodes until it has drawn the page without them, so this waits for a whole frame.
func (b *tab) domNodes(t *testing.T) (nodes int64) {
	evaluate[bool](t, b, `window.drawn = false, requestAnimationFrame(() => requestAnimationFrame(() => window.drawn = true)), true`)
	b.waitFor(t, "window.drawn")
	b.run(t, call(heapprofiler.CollectGarbage, cdp.Empty{}), chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		counters, err := cdp.Call(ctx, target, memory.GetDOMCounters, cdp.Empty{})
		if err == nil {
			nodes = counters.Nodes
		}
		return err
	}))
	return nodes
}

func (b *tab) testFollow(t *testing.T, s securedBroker) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.DefaultProduceTopic("empty"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	produce := func(value string, count int) {
		var records []*kgo.Record
		for i := range count {
			records = append(records, kgo.KeyStringRecord(fmt.Sprint("order-", i), fmt.Sprint(value, " ", i)))
		}
		if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	await := func(selector, text string) {
		t.Helper()
		b.waitFor(t, fmt.Sprintf("document.querySelector(%q).textContent.includes(%q)", selector, text))
	}
	const path, right, newest = "/follow?topic=empty", " --allow-principal User:alice --topic empty --operation Read", "#messages tbody tr"
	rows := func() int { return evaluate[int](t, b, `document.querySelectorAll("`+newest+`").length`) }
	b.open(t, path)
	b.says(t, "You may not read this topic")
	s.run(t, "acl add"+right)
	b.open(t, path)
	b.press(t, "Follow", "text", "evil")
	b.says(t, "Waiting for new messages")
	produce("harmless", 3)
	produce(evil, 3)
	if await(newest, evil+" 2"); rows() != 3 {
		t.Errorf("the filter passes %d messages, want 3", rows())
	}
	b.inspectLooks(t, "follow")

	b.open(t, path)
	var nodes []int64
	for _, flood := range []string{"first", "second"} {
		b.press(t, "Pause")
		await("#live", "Paused")
		produce(flood, 10_000)
		b.press(t, "Resume")
		await(newest, flood+" 9999")
		nodes = append(nodes, b.domNodes(t))
	}
	await("#live", "offsets to keep up")
	if t.Logf("after each flood, the browser keeps %v nodes", nodes); rows() != 500 || nodes[1] > nodes[0]+2000 {
		t.Errorf("the page grows, and has %d rows", rows())
	}
	s.run(t, "acl remove --yes"+right)
	await("#live", "Stopped. Messages can be seen with the READ right")
	b.check(t) // a logout can break a request, which the browser reports

	s.run(t, "acl add"+right)
	b.open(t, path)
	evaluate[bool](t, b, `fetch("/logout", {method: "POST"}), true`)
	await("#live", "Stopped. Your session has ended")
}

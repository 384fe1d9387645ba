package integration

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
)

var nextStep = regexp.MustCompile(`data-next="([^"]*)"`)

func (s shown) nextAddress() string {
	s.t.Helper()
	return html.UnescapeString(nextStep.FindStringSubmatch(s.says(200).body)[1])
}

// step does what follow.js does.
func (s shown) step() shown { return s.open(s.nextAddress()) }

func (o *operator) burst(partition int32, count int, value string) {
	var all []*kgo.Record
	for i := range count {
		all = append(all, &kgo.Record{Topic: "orders", Partition: partition, Value: fmt.Appendf(nil, "%s-%d;", value, i)})
	}
	o.produce(nil, all...)
}

func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "transaction.state.log.num.partitions=1"))
		o.createTopic("orders", 2, nil)
		o.burst(0, 1, "earlier")
		page := o.open("/topic?name=orders").click("Live").omits("earlier").step().says(200, "Waiting")
		filtered := o.open("/messages?topic=orders&text=flood-7%3B").click("Live")
		o.burst(0, 250, "burst")
		o.burst(1, 1, "quiet")
		page = page.step().says(200, "quiet-0", "offsets behind")
		seen := page.body
		for range 3 {
			page = page.step()
			seen += page.body
		}
		for i := range 250 {
			if n := strings.Count(seen, fmt.Sprintf("burst-%d;", i)); n != 1 {
				t.Fatalf("record %d was shown %d times", i, n)
			}
		}

		o.must(o.admin.UpdatePartitions(t.Context(), 3, "orders"))
		settle()
		o.burst(2, 2000, "flood")
		page.step().says(200, "Skipped 1,500 offsets", "flood-1500;", "400 offsets behind")
		filtered.step().says(200, "flood-7;").omits("Skipped", "flood-8;", "behind")
		page = o.open("/follow?topic=orders")
		producer, err := o.connect(t.Context(), "", "", kgo.TransactionalID("shop"))
		o.must(producer, err)
		defer producer.Close()
		o.must(nil, producer.BeginTransaction())
		o.must(nil, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("undone")}).FirstErr())
		open := page.step().says(200, "Open transaction", "undone")
		o.must(nil, producer.EndTransaction(t.Context(), kgo.TryAbort))
		settle()
		page.step().says(200, "Aborted transaction")
		open.step().omits("undone", "behind")

		o.recreate("orders")
		page.step().says(409, "deleted and created again")
		o.must(o.admin.DeleteTopic(t.Context(), "orders"))
		settle()
		page.step().says(404, "does not exist")
	})
}

// stalledBrowser reads no response until resume is closed.
type stalledBrowser struct {
	http.ResponseWriter
	resume chan struct{}
}

func (b stalledBrowser) Write(p []byte) (int, error) {
	if len(p) > 16<<10 { // less fits into a socket
		<-b.resume
	}
	return len(p), nil
}

func TestFollowWithStalledBrowsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		o.createTopic("orders", 1, nil)
		next := o.open("/follow?topic=orders").nextAddress()
		o.burst(0, 100, strings.Repeat("<", 50_000))
		before, resume := pools.LiveHeap(), make(chan struct{})
		defer close(resume)
		for range 100 {
			go o.console.ServeHTTP(stalledBrowser{httptest.NewRecorder(), resume}, httptest.NewRequest("GET", next, nil))
		}
		settle()
		held := (pools.LiveHeap() - before) >> 10
		if t.Logf("100 stalled browsers hold %d KiB", held); held > 8<<10 {
			t.Error("that is more than 8 MiB")
		}
		o.open("/messages?topic=orders").says(200)
	})
}

package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// outOfSight lists the cells with lag that a person would have to scroll to. It also complains if there are no such cells.
const outOfSight = `(() => {
	const cells = [...document.querySelectorAll("thead th")].filter(th => /^(Lag|Ready|Unacked|Waiting)$/.test(th.textContent) && th.offsetParent)
		.flatMap(th => [...th.closest("table").rows].map(row => row.cells[th.cellIndex]).filter(cell => cell))
		.filter(cell => !cell.closest("details"))
	if (cells.length == 0) return ["the page has no column with lag"]
	return cells.filter(cell => cell.getBoundingClientRect().right > cell.closest(".table").getBoundingClientRect().right + 1).map(cell => cell.textContent)
})()`

// The lag is in sight on a phone, also beside long names.
func (b *tab) testLagInSight(t *testing.T) {
	for _, width := range []int64{390, 360} {
		b.resize(t, look{width: width, height: 800, scheme: "light"})
		for _, path := range []string{"/groups", query("/group", "id", evil), "/topic?name=orders", "/queues", "/queue?id=mailers"} {
			b.open(t, path)
			if hidden := evaluate[[]string](t, b, outOfSight); len(hidden) > 0 {
				t.Errorf("%s at %d pixels: out of sight are %q", path, width, hidden)
			}
		}
	}
	b.check(t)
}

// The console of one broker shows what the others know.
func TestConsoleOfCluster(t *testing.T) {
	harness.Fetch(t, "chromium")
	c := harness.StartCluster(t, harness.ClusterOptions{Embedded: true, Metrics: true, Session: 20 * time.Second})
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 3, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	b := openBrowser(t, "http://"+c.Member(2).Metrics)
	for _, look := range looks {
		b.resize(t, look)
		for _, p := range []struct{ name, path, text string }{
			{"activity", "/activity?span=2h", "Each value is that of the slowest broker"},
			{"activity-one", "/activity?broker=3", "Activity of broker 3"},
			{"topic", "/topic?name=orders", "on all brokers together"},
			{"problems", "/problems", "Checked in the whole cluster"},
		} {
			// Brokers learn of each other and of topics at different moments.
			complete := fmt.Sprintf(`document.body.innerText.includes(%q) && !/is missing:|Not checked/.test(document.body.innerText)`, p.text)
			isComplete := poll.Every(100 * time.Millisecond).Reaches(func() bool {
				b.open(t, p.path)
				return evaluate[bool](t, b, complete)
			})
			if !isComplete {
				t.Fatalf("%s does not say %q but\n%s", p.path, p.text, evaluate[string](t, b, "document.body.innerText"))
			}
			b.inspect(t, look.name+"-cluster-"+p.name)
		}
	}
}

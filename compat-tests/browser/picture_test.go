package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestPicture takes the manual's picture of the console. It saves the picture if SCREENSHOTS names a
// folder, as scripts/screenshot does.
func TestPicture(t *testing.T) {
	harness.Fetch(t, "chromium")
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	broker := harness.StartGracchus(t, harness.Options{Properties: []string{"metrics.listener=" + address, "num.partitions=3", "gracchus.cluster.name=shop-test"}})
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i, item := range []string{"grain", "olives", "wine", "salt", "figs", "honey"} {
		order := kgo.KeyStringRecord(fmt.Sprint("order-", 1001+i), fmt.Sprintf(`{"item":%q,"amount":%d,"status":"paid"}`, item, 7*i+3))
		order.Timestamp = time.Now().Add(time.Duration(i-6) * 1300 * time.Millisecond) // the page sorts by time
		if err := client.ProduceSync(t.Context(), order).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	b := openBrowser(t, "http://"+address)
	b.resize(t, look{width: 1280, height: 520, scheme: "light"})
	b.open(t, "/problems") // otherwise the menu says that nothing was checked yet
	b.open(t, "/messages?topic=orders")
	if text := evaluate[string](t, b, "document.body.innerText"); !strings.Contains(text, "olives") {
		t.Fatalf("the page does not show the orders:\n%s", text)
	}
	picture := get(t, b, chromedp.CaptureScreenshot())
	if folder := os.Getenv("SCREENSHOTS"); folder != "" {
		if err := os.WriteFile(filepath.Join(folder, "console.png"), picture, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

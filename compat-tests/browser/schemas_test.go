package browser

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// startRegistry serves the schemas that record_schemas.py has recorded. It returns their records by name.
func startRegistry(t *testing.T) (address string, records map[string][]byte) {
	t.Helper()
	var recorded struct {
		Records   map[string][]byte
		Responses map[string]json.RawMessage
	}
	file, err := os.ReadFile(filepath.Join(harness.Repository(), "admin/schemas/schemastest/recorded.json"))
	if err := cmp.Or(err, json.Unmarshal(file, &recorded)); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "alice" || password != "secret" {
			http.Error(w, "{}", http.StatusUnauthorized)
		} else if response := recorded.Responses[r.URL.Path]; response == nil {
			http.Error(w, "{}", http.StatusNotFound)
		} else {
			_, _ = w.Write(response) // only fails if the broker has gone
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, recorded.Records
}

func TestMessagesWithSchemas(t *testing.T) {
	harness.Fetch(t, "chromium")
	registry, records := startRegistry(t)
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	broker := harness.StartGracchus(t, harness.Options{Properties: []string{
		"metrics.listener=" + address, "gracchus.schema.registry.url=" + registry, "gracchus.schema.registry.basic.auth.user.info=alice:secret", "gracchus.schema.registry.timeout.ms=60000",
	}})
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr), kgo.DefaultProduceTopic("events"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "events"); err != nil {
		t.Fatal(err)
	}
	evilJSON, _ := json.Marshal(map[string]string{"city": evil})
	err = client.ProduceSync(t.Context(),
		&kgo.Record{Key: records["avro-key"], Value: records["avro"], Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("4bf92f35")}}},
		&kgo.Record{Value: records["protobuf"]},
		&kgo.Record{Value: records["json"]},
		&kgo.Record{Value: records["avro"][:20]},
		&kgo.Record{Value: append(records["json"][:5:5], strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(string(evilJSON))...)},
		&kgo.Record{Value: []byte("\x00\x00\x00\x01\x00grain")},
		&kgo.Record{Value: []byte("\x1b[31mERROR\x1b[0m the disk is full")},
	).FirstErr()
	if err != nil {
		t.Fatal(err)
	}

	b := openBrowser(t, "http://"+address)
	const message = "/message?topic=events&partition=0&offset="
	for _, look := range looks {
		b.resize(t, look)
		for _, p := range []struct{ name, path, text string }{
			{"schemas-list", "/messages?topic=events", "Schema 256 is not in the registry"},
			{"schemas-avro", message + "0", `"total": "-19.90"`},
			{"schemas-misfit", message + "3", "it ends too early, in the field customer"},
			{"schemas-evil", message + "4", "<img src=x onerror=alert(1)>"},
		} {
			// On a slow machine, a page may come before its schemas.
			for text, until := "", time.Now().Add(time.Minute); !strings.Contains(text, p.text); {
				if time.Now().After(until) {
					t.Fatalf("%s does not say %q but\n%s", p.name, p.text, text)
				}
				b.open(t, p.path)
				text = evaluate[string](t, b, "document.body.innerText")
			}
			b.inspect(t, look.name+"-"+p.name)
		}
	}

	b.open(t, "/messages?topic=events")
	evaluate[bool](t, b, `document.getElementById("header").focus(), true`)
	b.run(t, chromedp.KeyEvent("trace=4bf9"), chromedp.KeyEvent(kb.Enter))
	b.waitFor(t, `document.body.innerText.includes("Everything was searched") && document.querySelectorAll("#messages tbody tr").length == 1`)
	evaluate[bool](t, b, `fetch([...document.links].find(a => a.innerText == "Export as JSON Lines").href).then(r => r.text()).then(text => window.exported = text), true`)
	b.waitFor(t, `window.exported !== undefined`)
	if got := evaluate[string](t, b, `window.exported`); strings.Count(got, "\n") != 1 || !strings.Contains(got, `"keyDecoded":"order-17"`) {
		t.Errorf("exported %s", got)
	}
	b.check(t)
}

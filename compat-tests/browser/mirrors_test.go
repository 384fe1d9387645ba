package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// testMirrors creates a mirror in a broker that has sourcesDir, and stops one of its topics.
func (b *tab) testMirrors(t *testing.T, broker, sourcesDir string) {
	const inMenu = `!!document.querySelector(".side a[href='/mirrors']")`
	if b.open(t, "/"); evaluate[bool](t, b, inMenu) {
		t.Error("the menu has mirrors, but the cluster has none")
	}
	source := harness.StartGracchus(t, harness.Options{}).Addr
	if err := os.WriteFile(filepath.Join(sourcesDir, "old.properties"), []byte("bootstrap.servers="+source), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"topic", "create", "invoices", "-p", "3", "-b", source},
		{"topic", "create", "refunds", "-b", source},
		{"mirror", "create", "old", "--topics", "invoices|refunds|" + evil, "-b", broker},
		{"topic", "delete", "refunds", "--yes", "-b", source},
	} {
		harness.Run(t, time.Minute, exec.Command(harness.Binary(t), args...))
	}
	b.open(t, "/mirrors?refresh=2")
	b.waitFor(t, inMenu+` && document.body.innerText.includes("source-missing")`)
	b.open(t, "/mirrors")
	b.says(t, evil)
	evaluate[bool](t, b, `document.querySelector("details").open = true`)
	b.inspectLooks(t, "mirrors")
	b.open(t, "/topic?name=invoices")
	b.inspectLooks(t, "topic-mirrored")
	b.press(t, "mirror old")
	b.says(t, "3 of 4 partitions")
}

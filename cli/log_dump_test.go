package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestLogDump(t *testing.T) {
	c := useRealBroker(t, "log.index.interval.bytes=1")
	_, dir, _ := strings.Cut(mustRun(t, "config", "describe", "broker", "1", "--all"), "\tlog.dirs\t")
	dir, _, _ = strings.Cut(dir, "\t")
	mustRun(t, "relay", "create", "in", "--route", "orders=#")
	mustRun(t, "group", "create-queue", "workers", "--topic", "orders")
	expect(t, "", `{"key":"k","value":"a\u001b[2J","headers":{"h":"x"}}`+"\n"+`{"valueBase64":"/wA="}`, "produce", "orders", "--format", "json")
	expect(t, "", "later\n", "produce", "in", "--delay", "1h")
	expect(t, "", "now\n", "produce", "in")
	for _, how := range []string{"--queue workers", "--group new --group-protocol consumer", "--group old"} {
		mustRun(t, strings.Fields("consume orders --from-beginning --max-messages 3 "+how)...)
	}
	beginTransaction(t, "billing", "orders")
	c.StopBroker(1)

	all := mustRun(t, "log", "dump", dir)
	for _, want := range []string{
		`key="k" value="a\u001b[2J" headers=["h":"x"]`, "key=null value=0xff00", "openSinceOffset=3",
		`key={"group":"old","kind":"offset","partition":0,"topic":"orders"} value={"commitMs":`, `"assignment":{"orders":[0]}`,
		`"kind":"consumer-member"`, `"kind":"consumer-assignment"`, `"kind":"share-member"`, `"kind":"share-partitions"`, `"kind":"share-snapshot"`,
		`"partitions":{"orders":[0]}`, `"state":"Ongoing"`,
	} {
		if !strings.Contains(all, want) {
			t.Errorf("the dump lacks %s", want)
		}
	}
	types := map[string]int{}
	for line := range strings.Lines(mustRun(t, "log", "dump", dir, "--json")) {
		var item struct{ Type string }
		if err := json.Unmarshal([]byte(line), &item); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		types[item.Type]++
	}
	if types["record"] != strings.Count(all, "\n  record ") || types["summary"] != 1 || types["offset-entry"] == 0 {
		t.Errorf("as JSON: %v", types)
	}
	segment := filepath.Join(dir, "orders-0", "00000000000000000000.log")
	if got := mustRun(t, "log", "dump", segment, "--from-offset", "2", "--to-offset", "2"); strings.Count(got, "  record ") != 1 || !strings.Contains(got, `value="now"`) {
		t.Errorf("one offset: %s", got)
	}
	expect(t, "", "", "log", "dump", dir, "--verify")

	content, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(segment, []byte(strings.Replace(string(content), "now", "NOW", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	got := run(t, "", "log", "dump", segment)
	if got.code != exit.Failed || !strings.Contains(got.err, "1 damaged place") || !strings.Contains(got.out, "the batch at offset 2 has the checksum") ||
		!strings.Contains(got.out, "4e4f57") || !strings.Contains(got.out, `value="NOW"`) || !strings.Contains(got.out, `value="of billing"`) {
		t.Errorf("damaged: %+v", got)
	}
	refused(t, exit.Usage, "--topic takes", "log", "dump", segment, "--topic", "__consumer_offset")
	refused(t, exit.Usage, "is no offset", "log", "dump", segment, "--from-offset", "-5")
	refused(t, exit.NotFound, "there is no file", "log", "dump", filepath.Join(dir, "missing"))
	refused(t, exit.Failed, "has no segment files", "log", "dump", t.TempDir())
	refused(t, exit.Failed, "is no file of a log", "log", "dump", filepath.Join(dir, "meta.properties"))
}

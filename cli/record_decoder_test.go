package cli

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/schemas/schemastest"
)

func TestConsumeFindsSchemasOfAContext(t *testing.T) {
	useRealBroker(t)
	registry := schemastest.Start(t, false)
	registry.AddInContext("shop", "orders-key", 99, schemastest.Schema{Schema: `"int"`})
	registry.AddInContext("shop", "orders-value", 99, schemastest.Schema{Schema: `"string"`})
	expect(t, "created topic orders with 1 partition and 1 replica\n", "", "topic", "create", "orders")
	produceZstd(t, &kgo.Record{Topic: "orders", Key: schemastest.Frame(99, "\x0e"), Value: schemastest.Frame(99, "\x02a")})
	file := writeClientFile(t, "schema.registry.url="+registry.URL, "schema.registry.timeout.ms=60000")
	got := run(t, "", "consume", "orders", "--exit", "--decode", "--command-config", file, "-f", "json")
	if got.code != 0 || !strings.Contains(got.out, `"keyDecoded":7`) || !strings.Contains(got.out, `"valueDecoded":"a"`) {
		t.Errorf("exit code %d: %s%s", got.code, got.out, got.err)
	}
}

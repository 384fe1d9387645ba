package cli

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/schemas/schemastest"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

const decodedTree = `{"name":"a","children":[{"name":"b","children":[]}]}`

func writeClientFile(t *testing.T, lines ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestConsumeDecodes(t *testing.T) {
	useRealBroker(t)
	registry := schemastest.Start(t, true)
	key, value := registry.Records["avro-key"], registry.Records["protobuf-nested"]
	expect(t, "created topic orders with 1 partition and 1 replica\n", "", "topic", "create", "orders")
	produceZstd(t, &kgo.Record{Topic: "orders", Key: key, Value: value}, &kgo.Record{Topic: "orders", Value: []byte("plain")})
	file := writeClientFile(t, "schema.registry.url="+registry.URL, "basic.auth.user.info="+schemastest.UserInfo, "schema.registry.ssl.truststore.location="+registry.CAFile,
		"schema.registry.timeout.ms=60000")
	has := func(want string, code int, args ...string) result {
		t.Helper()
		got := run(t, "", append([]string{"consume", "orders", "--exit"}, args...)...)
		if got.code != code || !strings.Contains(got.out, want) {
			t.Errorf("%q: exit code %d, want %d and %q in %q\n%s", args, got.code, code, want, got.out, got.err)
		}
		return got
	}

	unchanged := string(value) + "\nplain\n"
	has(unchanged, 0)
	has("\t\\x00\\x00\\x00\\x00\\x08", 0, "-f", "text")
	has(`"valueSchema":{"id":8}}`, 0, "-f", "json")
	has(unchanged, 0, "--command-config", file, "--raw")
	// A script gets the bytes whatever its file says about a registry.
	for _, file := range []string{file, writeClientFile(t, "schema.registry.url={{ SR_ENDPOINT }}")} {
		if got := has(unchanged, 0, "--command-config", file); strings.Count(got.err, "has schema 8; add --decode") != 1 {
			t.Errorf("a registry that is not used: %s", got.err)
		}
	}
	if n := registry.Requests.Load(); n != 0 {
		t.Errorf("%d requests without a registry", n)
	}

	t.Setenv(connect.FileVariable, file)
	has(decodedTree+"\nplain\n", 0, "--decode")
	has("\t\"order-17\"\t"+decodedTree+"\n", 0, "-f", "text", "--decode")
	lines := has(`"valueSchema":{"id":8,"format":"Protobuf"},"valueDecoded":`+decodedTree, 0, "-f", "json", "--decode").out
	expect(t, "created topic copy with 1 partition and 1 replica\n", "", "topic", "create", "copy")
	expect(t, "", lines, "produce", "copy", "--format", "json")
	expect(t, unchanged, "", "consume", "copy", "--exit", "--raw")

	page, err := os.ReadFile("../docs/reference/schemas.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile(`(?m)^gracchus (consume .*--(?:schema-registry|decode)[^|#\n]*)`).FindAllStringSubmatch(string(page), -1)
	for _, example := range examples {
		if got := run(t, "", strings.Fields(strings.ReplaceAll(example[1], "https://registry:8081", registry.URL))...); got.code != 0 || !strings.Contains(got.out, decodedTree) {
			t.Errorf("%s: %+v", example[1], got)
		}
	}
	if len(examples) == 0 {
		t.Error("docs/reference/schemas.md has no example with --schema-registry")
	}

	cut := value[:len(value)-1]
	produceZstd(t, &kgo.Record{Topic: "orders", Value: cut}, &kgo.Record{Topic: "orders", Value: cut}, &kgo.Record{Topic: "orders", Value: value})
	got := has(fmt.Sprintf("plain\n%s\n%[1]s\n%s\n", cut, decodedTree), exit.Failed, "--decode")
	has("\t[schema 8] \\x00", exit.Failed, "-f", "text", "--decode")
	if !strings.Contains(got.err, "the value at offset 2 of partition 0 of orders: the record does not fit schema 8") || strings.Count(got.err, "warning") != 1 || !strings.Contains(got.err, "schemas: 2;") {
		t.Errorf("records that do not fit: %s", got.err)
	}
	registry.Hang()
	slow := writeClientFile(t, "schema.registry.url="+registry.URL, "schema.registry.timeout.ms=50", "schema.registry.ssl.truststore.location="+registry.CAFile)
	if got := has(unchanged, exit.Failed, "--decode", "--command-config", slow); !strings.Contains(got.err, "did not respond within 50ms") {
		t.Errorf("a slow registry: %s", got.err)
	}
}

// Ctrl-C while a record waits for its schema must not commit that record.
func TestInterruptedWhileDecoding(t *testing.T) {
	useRealBroker(t)
	registry := schemastest.Start(t, false)
	expect(t, "created topic orders with 1 partition and 1 replica\n", "", "topic", "create", "orders")
	produceZstd(t, &kgo.Record{Topic: "orders", Value: []byte("plain")}, &kgo.Record{Topic: "orders", Value: registry.Records["protobuf-nested"]}, &kgo.Record{Topic: "orders", Value: []byte("last")})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	registry.Instead.Store(new(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		interrupt()
		<-r.Context().Done()
	})))
	args := []string{"consume", "orders", "--group", "g", "--from-beginning", "--decode", "--command-config", writeClientFile(t, "schema.registry.url="+registry.URL, "schema.registry.timeout.ms=60000")}
	var out, warnings bytes.Buffer
	command := Command()
	command.SetArgs(args)
	command.SetOut(&out)
	command.SetErr(&warnings)
	if err := command.ExecuteContext(ctx); err != nil || out.String() != "plain\n" {
		t.Fatalf("printed %q and %q, %v", out.String(), warnings.String(), err)
	}
	registry.Instead.Store(nil)
	expect(t, decodedTree+"\n", "", append(args, "--max-messages", "1")...)
}

func TestRegistryMistakes(t *testing.T) {
	t.Setenv(connect.ServersVariable, strings.TrimPrefix(schemastest.Start(t, false).URL, "http://")) // no command gets so far
	refused(t, exit.Usage, "http or https URLs", "consume", "t", "--schema-registry", "localhost:8081")
	refused(t, exit.Usage, "cannot be combined", "consume", "t", "--schema-registry", "http://localhost:8081", "--raw")
	refused(t, exit.Usage, "--decode needs schema.registry.url", "consume", "t", "--decode")
	for line, want := range map[string]string{
		"basic.auth.user.info=secret":                      "user:password",
		"schema.registry.timeout.ms=soon":                  "schema.registry.timeout.ms",
		"schema.registry.ssl.truststore.location=/missing": "/missing",
		"schema.registry.ssl.cipher.suites=x":              "is not supported",
	} {
		refused(t, exit.Usage, want, "consume", "t", "--decode", "--command-config", writeClientFile(t, "schema.registry.url=https://localhost:8081", line))
	}
}

package cli

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

func utf16Of(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

// The records of a text have its lines without their ends, in every encoding that a byte order mark names. All
// other bytes stay.
func TestLinesBecomeRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		for i, c := range []struct {
			input string
			flags []string
			want  string // with | behind each value
		}{
			{"a\nb", nil, "a|b|"},
			{"a\r\n\r\nb\r\r\n c \n", nil, "a||b\r| c |"},
			{"\xef\xbb\xbfé\n\xef\xbb\xbf\n", nil, "é|\xef\xbb\xbf|"},
			{utf16Of(binary.LittleEndian, "\ufeffé😀\r\nb"), nil, "é😀|b|"},
			{utf16Of(binary.BigEndian, "\ufeffé😀\r\nb\r\n"), nil, "é😀|b|"},
			{"\xff\x00\xe9\n\x00", nil, "\xff\x00\xe9|\x00|"},
			{"a\r\n\x00\xef\x00", []string{"--delimiter", `\x00`}, "a\r\n|\xef|"},
			{"a--b-c--", []string{"-D", "--"}, "a|b-c|"},
			{"", nil, ""},
			{strings.Repeat("x", 200_000) + "\ny", nil, strings.Repeat("x", 200_000) + "|y|"},
		} {
			topic := "lines" + string(rune('a'+i))
			if got := run(t, "", "topic", "create", topic); got.code != 0 {
				t.Fatal(got.err)
			}
			expect(t, "", c.input, append([]string{"produce", topic}, c.flags...)...)
			expect(t, c.want, "", "consume", topic, "--exit", "--delimiter", "|")
		}
	})
}

func TestKeysHeadersAndFiles(t *testing.T) {
	useRealBroker(t)
	expect(t, "created topic orders with 2 partitions and 1 replica\n", "", "topic", "create", "orders", "--partitions", "2")
	send := func(input string, args ...string) {
		expect(t, "", input, append([]string{"produce", "orders", "--partition", "1"}, args...)...)
	}
	send("17:shipped:late\n18:-\n", "--key-separator", ":", "--null", "-")
	send("x\ty\n", "--key", "k", "--header", "a=1=2", "--header", "b=", "--compression", "zstd")
	file := filepath.Join(t.TempDir(), "image")
	if err := os.WriteFile(file, []byte("\x89PNG\r\n\x1a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	send("whole\n", file, "-")
	got := run(t, "", "consume", "orders", "--exit", "--format", "text")
	var lines []string
	for _, line := range strings.Split(got.out, "\n") {
		if fields := strings.Split(line, "\t"); len(fields) > 4 {
			lines = append(lines, strings.Join(slices.Delete(fields, 2, 3), " ")) // without the time
		}
	}
	if want := []string{
		`1 0 17 shipped:late`, `1 1 18 -`, `1 2 k x\ty a=1=2 b=`, `1 3 - \x89PNG\r\n\x1a\n`, `1 4 - whole\n`,
	}; !slices.Equal(lines, want) {
		t.Errorf("got %q\nwant %q\n%s", lines, want, got.err)
	}
	expect(t, "\x89PNG\r\n\x1a\n", "", "consume", "orders", "--partition", "1", "--offset", "3", "--max-messages", "1", "--delimiter", "")

	// JSON has everything, and makes an exact copy.
	all := run(t, "", "consume", "orders", "--exit", "--format", "json")
	if !strings.Contains(all.out, `"key":"18","value":null}`) || !strings.Contains(all.out, `"valueBase64":"iVBORw0KGgo="`) {
		t.Errorf("as JSON: %s", all.out)
	}
	expect(t, "", all.out, "produce", "copy", "--format", "json")
	copied := run(t, "", "consume", "copy", "--exit", "--format", "json")
	if want := strings.ReplaceAll(strings.ReplaceAll(all.out, `"topic":"orders","partition":1`, `"topic":"copy","partition":0`), "", ""); copied.out != want {
		t.Errorf("the copy has\n%s\nwant\n%s", copied.out, want)
	}
}

func TestProduceMistakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "auto.create.topics.enable=false")
		expect(t, "created topic small with 1 partition and 1 replica\n", "", "topic", "create", "small", "--config", "max.message.bytes=1000")
		for _, c := range []struct {
			code           int
			input, message string
			args           []string
		}{
			{exit.NotFound, "a\n", "there is no topic other; create it with: gracchus topic create other", []string{"other"}},
			{exit.NotFound, "a\n", "has no partition 1; its last one is 0", []string{"small", "--partition", "1"}},
			{exit.Failed, "a\n" + strings.Repeat("b", 5000), "line 2 is longer than 1000 bytes", []string{"small"}},
			{exit.Failed, "a:b\nc\n", `line 2: it has no key, because --key-separator ":" is missing (1 record written before)`, []string{"small", "-K", ":"}},
			{exit.Failed, "{\"value\":\"a\"}\n{\n", "line 2: it is no record in JSON", []string{"small", "--format", "json"}},
			{exit.Failed, "", "no such file", []string{"small", "/no/such/file"}},
			{exit.Usage, "", "--acks \"2\" is not accepted", []string{"small", "--acks", "2"}},
			{exit.Usage, "", "--compression \"rar\" is not accepted", []string{"small", "-z", "rar"}},
			{exit.Usage, "", "--header \"a\" is not accepted", []string{"small", "-H", "a"}},
		} {
			if got := run(t, c.input, append([]string{"produce"}, c.args...)...); got.code != c.code || !strings.Contains(got.err, c.message) {
				t.Errorf("%q: exit code %d, %s want %d, …%s…", c.args, got.code, got.err, c.code, c.message)
			}
		}
		expect(t, "small\t0\t3\n", "x\n", "produce", "small", "--verbose", "--acks", "1")
	})
}

func TestWhereToBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 2 partitions and 1 replica\n", "", "topic", "create", "orders", "--partitions", "2")
		for i, value := range []string{"a", "b", "c", "d", "e"} {
			record := `{"value":"` + value + `","timestamp":"2026-01-0` + string(rune('1'+i)) + `T00:00:00Z"}`
			expect(t, "", record, "produce", "orders", "--format", "json", "--partition", []string{"0", "1"}[i%2])
		}
		for want, args := range map[string][]string{
			"d\ne\n":    {"--last", "2"},
			"c\nd\ne\n": {"--last", "3"},
			"e\n":       {"--offset", "-1", "--partition", "0"},
			"c\ne\n":    {"--offset", "1", "--partition", "0"},
			"b\nd\n":    {"--partition", "1"},
			"b\n":       {"--partition", "1", "--until", "2026-01-03"},
			"d\n":       {"--partition", "1", "--since", "2026-01-03 00:00"},
			"":          {"--offset", "latest"},
		} {
			expect(t, want, "", append([]string{"consume", "orders", "--exit"}, args...)...)
		}
		// --until ends the reading without --exit too. If it did not, --max-messages would end it after the next record.
		expect(t, "b\n", "", "consume", "orders", "--partition", "1", "--last", "1", "--until", "2026-01-03", "--max-messages", "2")
		refused(t, exit.NotFound, "partition 1 of topic orders has the offsets 0 to 2, not 7", "consume", "orders", "--offset", "7", "-p", "1")
		refused(t, exit.NotFound, "there is no topic other", "consume", "other", "--exit")
		refused(t, exit.NotFound, "has no partition 9", "consume", "orders", "--partition", "9")
		refused(t, exit.Usage, "only one of --from-beginning, --last", "consume", "orders", "--from-beginning", "--last", "1")
	})
}

// At the end of a partition there may be offsets without a record: the marker of a transaction, and what it has
// aborted. The reader must notice that it is at the end, and find the last records before them.
func TestOffsetsWithoutRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 1 partition and 1 replica\n", "", "topic", "create", "orders")
		expect(t, "", "a\nb\n", "produce", "orders")
		cfg, err := client.Load(os.Getenv(connect.ServersVariable), "")
		if err != nil {
			t.Fatal(err)
		}
		cl, err := cfg.Connect(t.Context(), kgo.TransactionalID("test"))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		for range 3 {
			if err := cl.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("aborted")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			if err := cl.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
				t.Fatal(err)
			}
		}
		expect(t, "a\nb\n", "", "consume", "orders", "--exit", "--isolation-level", "read_committed")
		expect(t, "a\nb\n", "", "consume", "orders", "--exit", "--isolation-level", "read_committed", "--last", "2")
		expect(t, "aborted\naborted\n", "", "consume", "orders", "--exit", "--last", "2")

		// An open transaction hides the committed records behind it, and the user must learn that.
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("open")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		expect(t, "", "c\n", "produce", "orders")
		got := succeed(t, "", "consume", "orders", "--isolation-level", "read_committed", "--until", "2100-01-01")
		if got.out != "a\nb\n" || !strings.Contains(got.err, "has an open transaction at offset 8") {
			t.Errorf("with an open transaction before --until: printed %q and %q", got.out, got.err)
		}
	})
}

// If the broker goes away, produce ends after --timeout, with what it has written.
func TestProduceWithoutBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t)
		expect(t, "created topic orders with 1 partition and 1 replica\n", "", "topic", "create", "orders")
		input, typing := io.Pipe()
		defer typing.Close()
		printed, output := io.Pipe()
		command := Command()
		command.SetArgs([]string{"produce", "orders", "--verbose", "--timeout", "1s"})
		command.SetIn(input)
		command.SetOut(output)
		ended := make(chan error, 1)
		go func() { ended <- command.ExecuteContext(t.Context()) }()
		if _, err := io.WriteString(typing, "a\n"); err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(printed).ReadString('\n'); line != "orders\t0\t0\n" {
			t.Fatalf("printed %q, %v", line, err)
		}
		c.StopBroker(1)
		if _, err := io.WriteString(typing, "b\n"); err != nil {
			t.Fatal(err)
		}
		var message bytes.Buffer
		if code := Fail(&message, <-ended); code != exit.Unreachable || !strings.Contains(message.String(), "1 record written before") {
			t.Errorf("exit code %d, %s", code, message.String())
		}
	})
}

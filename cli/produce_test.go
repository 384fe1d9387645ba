package cli

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

var recordPosition = regexp.MustCompile(`"topic":"[^"]*","partition":\d+,"offset":\d+,"timestamp":"20[2-9][^"]*",`)

// stored returns the records of a topic as JSON, without their positions and without timestamps of today.
func stored(t *testing.T, topic string) string {
	t.Helper()
	got := run(t, "", "consume", topic, "--exit", "--format", "json")
	if got.code != 0 {
		t.Fatal(got.err)
	}
	return strings.TrimSpace(recordPosition.ReplaceAllString(got.out, ""))
}

func TestJSONKeepsContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		for i, c := range []struct{ input, want string }{
			{`{"key":"k","payload":"v"}`, `{"key":"k","value":"v"}`},
			{`{"topic":"t","partition":3,"offset":9,"tstype":"create","ts":1000,"broker":1,"headers":["h","x","h",null],"key":null,"payload":"v"}`,
				`{"topic":"keep1","partition":0,"offset":0,"timestamp":"1970-01-01T00:00:01.000Z","key":null,"value":"v","headers":[{"name":"h","value":"x"},{"name":"h","value":null}]}`},
			{`{"value":"","headers":[{"key":"h","value":"x"}]}`, `{"key":null,"value":"","headers":[{"name":"h","value":"x"}]}`},
			{`{"value":"v","headers":{"b":"1","a":["2","3"]}}`, `{"key":null,"value":"v","headers":[{"name":"b","value":"1"},{"name":"a","value":"2"},{"name":"a","value":"3"}]}`},
			{"\n  \r\n" + `{"key":"k","value":null}` + "\n\n", `{"key":"k","value":null}`},
			{`{"value":"\ud83d\ude00 \\ud83d \ufffd \u2028 \u0000\b\n\"<"}`, `{"key":null,"value":"😀 \\ud83d � \u2028 \u0000\b\n\"<"}`},
			{`{"key":null,"keyBase64":"/w==","value":null,"valueBase64":"5A==","headers":[{"name":"�","nameBase64":"/g==","value":null,"valueBase64":"/Q=="}]}`, ""},
		} {
			topic := fmt.Sprint("keep", i)
			expect(t, "", c.input, "produce", topic, "--format", "json")
			if c.want == "" {
				c.want = c.input
			}
			if got := stored(t, topic); got != c.want {
				t.Errorf("%s\n got %s\nwant %s", c.input, got, c.want)
			}
		}
	})
}

func TestJSONRefusesWhatItWouldDrop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		for input, want := range map[string]string{
			`{"id":1}`:                                         `unknown field "id"`,
			`{"value":"v","Key":"k"}`:                          `unknown field "Key"`,
			`{"key":"k"}`:                                      `no "value"`,
			`{}`:                                               `no "value"`,
			`null`:                                             "no record in JSON",
			`{"valueBase64":null}`:                             `no "value"`,
			`{"key":"k","payload":null}`:                       `write "value":null`,
			`{"value":"a","value":"b"}`:                        `"value" twice`,
			`{"value":"a","payload":"b"}`:                      `both "value" and "payload"`,
			`{"value":"a","valueBase64":"Yg=="}`:               `both "value" and "valueBase64"`,
			`{"value":{"id":1}}`:                               `"value" must be a string`,
			`{"valueBase64":"?"}`:                              "base64",
			"{\"value\":\"caf\xe9\"}":                          "not UTF-8",
			`{"value":"\ud83d"}`:                               "surrogate",
			`{"value":"\ude00\ud83d"}`:                         "surrogate",
			`{"value":"a"}}`:                                   "no record in JSON",
			`{"value":"a"}{"value":"b"}`:                       "no record in JSON",
			`{"value":"a","headers":[{"value":"x"}]}`:          "no name",
			`{"value":"a","headers":[{"name":"h","x":"y"}]}`:   `unknown field "x"`,
			`{"value":"a","headers":["h"]}`:                    "no value",
			`{"value":"a","timestamp":"9999-01-01T00:00:00Z"}`: "from 1970 to 2262",
		} {
			if got := run(t, input, "produce", "refused", "--format", "json"); got.code != exit.Failed || !strings.Contains(got.err, "line 1: ") || !strings.Contains(got.err, want) {
				t.Errorf("%s: exit code %d, %s want …%s…", input, got.code, got.err, want)
			}
		}
		halfPair := utf16Of(binary.LittleEndian, "\ufeffa") + "\x3d\xd8" + utf16Of(binary.LittleEndian, "b\n")
		if got := run(t, halfPair, "produce", "refused"); got.code != exit.Failed || !strings.Contains(got.err, "surrogate") {
			t.Errorf("UTF-16 with half a surrogate pair: exit code %d, %s", got.code, got.err)
		}
		if got := stored(t, "refused"); got != "" {
			t.Errorf("refused lines were written: %s", got)
		}
	})
}

func TestKeyedInputAndNull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		const tombstone = `{"key":"a","value":null}`
		for i, c := range []struct{ flags, input, want string }{
			{"-Z -K:", "a:\n", tombstone},
			{"-K: -Z", "a:\n", tombstone},
			{"-ZK:", "a:\n", tombstone},
			{"-K : -vZ", "a:\n", tombstone},
			{"-Z --key-separator :", ":b\n", `{"key":null,"value":"b"}`},
			{"-Z NULL -K:", "a:NULL\na:\n", tombstone + "\n" + `{"key":"a","value":""}`},
			{"-ZNULL -K:", "a:NULL\n", tombstone},
			{"-Z - -K:", "a:-\n", tombstone},
			{"-Z -1 -K:", "a:-1\n", tombstone},
			{"--null=-K -K:", "a:-K\n", tombstone},
			{"-k -Z", "\n", `{"key":"-Z","value":""}`},
			{"-K:", "\na:\n \r\n\n", `{"key":"a","value":""}`},
			{`-K \t`, "\t\n\n", `{"key":"","value":""}`},
		} {
			topic := fmt.Sprint("null", i)
			if got := run(t, c.input, append([]string{"produce", topic}, strings.Fields(c.flags)...)...); got.code != 0 {
				t.Errorf("%s: exit code %d, %s", c.flags, got.code, got.err)
			} else if got := stored(t, topic); got != c.want {
				t.Errorf("%s:\n got %s\nwant %s", c.flags, got, c.want)
			}
		}
		refused(t, exit.Usage, "unknown flag: --nothing", "produce", "t", "--nothing")
		refused(t, exit.Usage, "needs the name of a topic", "produce", "-Z", "-K:")
		if got := run(t, "", "produce", "--help"); got.code != 0 || !strings.Contains(got.out, "--key-separator") {
			t.Errorf("the help: exit code %d, %s%s", got.code, got.out, got.err)
		}
	})
}

func TestProduceNamesTheCauseOfARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, "max.decompressed.message.bytes=1000")
		for _, line := range []string{
			"topic create plain", "topic create keyed --config cleanup.policy=compact", "relay create in --route plain=#",
			"topic create timely --config message.timestamp.before.max.ms=1000", "config alter topic in --add-config max.message.bytes=2000",
			"produce plain", "consume plain --group g --exit",
		} {
			succeedLine(t, "a\n", line)
		}
		large := strings.Repeat("x", 1500)
		const aboveLimit = "this record is larger than the 1000 bytes of max.decompressed.message.bytes"
		for _, c := range []struct{ command, input, want string }{
			{"plain --compression gzip", "small\n" + large, "line 2: topic plain: " + aboveLimit},
			{"keyed --compression gzip --key k", large, "line 1: topic keyed: " + aboveLimit},
			{"in --compression gzip", large, "line 1: topic in: " + aboveLimit},
			{"keyed --format json", `{"key":"k","value":"v"}` + "\n" + `{"value":"v"}`, "line 2: topic keyed: this record has no key"},
			{"in", large, "a relay topic also keeps some of that room"},
			{"timely --format json", `{"value":"v","ts":1000}`, "see message.timestamp.before.max.ms"},
			{"__consumer_offsets", "a", "only the brokers write to it"},
		} {
			got := run(t, c.input, strings.Fields("produce "+c.command)...)
			if got.code != exit.Failed || !strings.Contains(got.err, c.want) {
				t.Errorf("produce %s: exit code %d and %q, want %q", c.command, got.code, got.err, c.want)
			}
		}
		succeedLine(t, large, "produce plain --compression none")
	})
}

func TestProduceWithoutTheRightToReadSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.User("alice", "secret"),
			simulator.Property("authorizer.class.name", aclAuthorizer), simulator.Property("allow.everyone.if.no.acl.found", "true"))
		t.Setenv(connect.FileVariable, writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";`))
		succeedLine(t, "", "topic create a --config max.message.bytes=5MB --config max.decompressed.message.bytes=1000")
		succeedLine(t, "", "acl add --allow-principal User:alice --operation Write --topic a")
		for size, want := range map[int]string{1500: "max.decompressed.message.bytes limits", 2 << 20: "so it assumes the default"} {
			got := run(t, strings.Repeat("x", size), "produce", "a", "--compression", "gzip")
			if got.code != exit.Failed || !strings.Contains(got.err, want) {
				t.Errorf("with %d bytes: exit code %d and %q", size, got.code, got.err)
			}
		}
	})
}

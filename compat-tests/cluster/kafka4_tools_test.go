package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// toolClasses are the classes that Kafka's scripts run. Commas separate the names in different releases.
var toolClasses = map[string]string{
	"kafka-configs":                "org.apache.kafka.tools.ConfigCommand,kafka.admin.ConfigCommand",
	"kafka-groups":                 "org.apache.kafka.tools.GroupsCommand",
	"kafka-consumer-groups":        "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"kafka-share-groups":           "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
	"kafka-streams-groups":         "org.apache.kafka.tools.streams.StreamsGroupCommand",
	"kafka-console-consumer":       "org.apache.kafka.tools.consumer.ConsoleConsumer",
	"kafka-console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
	"kafka-topics":                 "org.apache.kafka.tools.TopicCommand",
	"kafka-acls":                   "kafka.admin.AclCommand",
	"kafka-delete-records":         "org.apache.kafka.tools.DeleteRecordsCommand",
	"kafka-reassign-partitions":    "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
}

// toolShell runs Kafka's tools in one JVM.
type toolShell struct {
	*memberWorld
	connection []string // the options with which each tool connects
	process    *harness.Process
	commands   *os.File
	ran        int
}

func (w *memberWorld) startTools() *toolShell {
	return w.startToolShell(java(w.t, harness.ToolJars(), "KafkaTools"), "--bootstrap-server", w.addrs[0])
}

func (w *memberWorld) startToolShell(jvm *exec.Cmd, connection ...string) *toolShell {
	s := &toolShell{memberWorld: w, connection: connection}
	s.process, s.commands = startWithInput(w.t, "the tools", jvm)
	return s
}

// expect runs a command. Its output must match each pattern, but none that begins with !. Lines have single
// spaces between their words.
func (s *toolShell) expect(command string, patterns ...string) {
	s.t.Helper()
	s.expectExit("0", command, patterns...)
}

// expectExit is expect for a command with any exit code.
func (s *toolShell) expectExit(code, command string, patterns ...string) {
	s.t.Helper()
	words := strings.Fields(command)
	line := slices.Concat([]string{toolClasses[words[0]]}, s.connection, words[1:])
	if _, err := fmt.Fprintln(s.commands, strings.Join(line, "\t")); err != nil {
		s.t.Fatal(err)
	}
	s.ran++
	var outputs []string
	upTo(2*time.Minute).Until(s.t, command+" has ended", func() bool {
		outputs = strings.Split(s.process.Output(), "\nEND ")
		return len(outputs) > s.ran
	})
	output := regexp.MustCompile(`(?m)^ | $`).ReplaceAllString(regexp.MustCompile(`[ \t]+`).ReplaceAllString(outputs[s.ran-1], " "), "")
	if !strings.HasPrefix(outputs[s.ran], code) {
		s.t.Errorf("%s has the exit code %.1s:\n%s", command, outputs[s.ran], output)
	}
	for _, pattern := range patterns {
		pattern, unwanted := strings.CutPrefix(pattern, "!")
		if regexp.MustCompile("(?m)"+pattern).MatchString(output) == unwanted {
			s.t.Errorf("%s: a match of %q is wanted: %v\n%s", command, pattern, !unwanted, output)
		}
	}
}

// kafka4Tools runs the tools of Kafka 4 on a consumer group and a share group.
func (w *memberWorld) kafka4Tools() {
	s := w.startTools()
	w.create("tool", 1)
	produce(w.t, w.client, "tool", 1, 5)
	s.configs()

	franz := w.programs[len(w.programs)-1]
	reader := franz.start(role{group: "tool-readers", topic: "tool", mode: "range"})
	worker := franz.start(role{group: "tool-workers", topic: "tool", mode: "share"})
	w.awaitCommitted(map[string]int64{"tool-0": 5}, reader.group)
	w.awaitLag(worker.group, "tool", 0)
	s.describeLiveGroups(reader.name, worker.name)
	stopMembers(w.t, reader, worker)
	s.changeConsumerGroup()
	s.changeShareGroup()
	s.expect("kafka-groups --list", "^GROUP TYPE PROTOCOL$", "!tool-")
}

func (s *toolShell) configs() {
	const workers = "kafka-configs --entity-type groups --entity-name tool-workers "
	s.expect(workers+"--alter --add-config share.auto.offset.reset=earliest,share.delivery.count.limit=3", "Completed updating config for group tool-workers")
	s.awaitSettings("tool-workers", "share.auto.offset.reset=earliest", "share.delivery.count.limit=3")
	s.expect(workers+"--describe", `^share.delivery.count.limit=3 sensitive=false synonyms=\{DYNAMIC_GROUP_CONFIG:share.delivery.count.limit=3`, "!consumer.session")
	s.expect(workers+"--alter --delete-config share.delivery.count.limit", "Completed updating")
	s.awaitSettings("tool-workers", "share.delivery.count.limit=5")
	s.expect(workers+"--describe --all", "^share.delivery.count.limit=5 ", "^share.auto.offset.reset=earliest ", "^consumer.session.timeout.ms=10000 ")
	s.expect("kafka-configs --group tool-readers --alter --add-config consumer.session.timeout.ms=20000", "Completed updating")
	s.awaitSettings("tool-readers", "consumer.session.timeout.ms=20000")
	s.expect("kafka-configs --entity-type groups --describe", `group tool-readers are:\nconsumer.session.timeout.ms=20000 `, `group tool-workers are:\nshare.auto.offset.reset=earliest `)
}

func (s *toolShell) describeLiveGroups(reader, worker string) {
	s.expect("kafka-groups --list", "^tool-readers Consumer consumer$", "^tool-workers Share share$")
	const readers, workers = "kafka-consumer-groups --group tool-readers ", "kafka-share-groups --group tool-workers "
	s.expect("kafka-consumer-groups --list --type consumer --state stable", "^tool-readers Consumer Stable$", "!tool-workers")
	s.expect(readers+"--describe", `^tool-readers tool 0 5 5 0 \S+ /127.0.0.1 `+reader+"$")
	s.expect(readers+"--describe --members --verbose", `^tool-readers \S+ /127.0.0.1 `+reader+` 1 \d+ tool:0 \d+ tool:0$`)
	s.expect(readers+"--describe --state --verbose", `^tool-readers \S+ \(\d\) range Stable \d+ \d+ 1$`)
	s.expect(readers+"--delete", "GroupNotEmptyException")
	s.expect("kafka-share-groups --list --state", "^tool-workers Stable$", "!tool-readers")
	s.expect(workers+"--describe", "^tool-workers tool 0 [05] 0$")
	s.expect(workers+"--describe --members --verbose", `^tool-workers \S+ /127.0.0.1 `+worker+` 1 \d+ tool:0$`)
	s.expect(workers+"--describe --state --verbose", `^tool-workers \S+ \(\d\) Stable \d+ \d+ 1$`)
}

func (s *toolShell) changeConsumerGroup() {
	const readers = "kafka-consumer-groups --group tool-readers "
	s.expect(readers+"--reset-offsets --topic tool --to-offset 3 --execute", "^tool-readers tool 0 3$")
	s.expect(readers+"--describe", "has no active members", "^tool-readers tool 0 3 5 2 - - -$")
	s.expect("kafka-console-consumer --topic tool --group tool-readers --command-property group.protocol=consumer --max-messages 2 --formatter-property print.offset=true",
		"^Offset:3 value\nOffset:4 value$")
	s.expect(readers+"--describe", "^tool-readers tool 0 5 5 0 - - -$")
	s.expect(readers+"--delete", "Deletion of requested consumer groups .* was successful")
}

func (s *toolShell) changeShareGroup() {
	const workers = "kafka-share-groups --group tool-workers "
	const console = "kafka-console-share-consumer --topic tool --group tool-workers --formatter-property print.offset=true --formatter-property print.delivery=true "
	s.expect(workers+"--reset-offsets --topic tool --to-earliest --execute", "^tool-workers tool 0 0$")
	s.expect(workers+"--describe", "^tool-workers tool 0 0 5$")
	s.expect(console+"--max-messages 5 --release", "^Offset:0 Delivery:1 value$", "^Offset:4 Delivery:1 value$")
	s.expect(console+"--max-messages 5", "^Offset:0 Delivery:2 value$", "^Offset:4 Delivery:2 value$")
	s.awaitLag("tool-workers", "tool", 0)
	s.expect(workers+"--delete-offsets --topic tool", "^tool Successful$")
	s.expect(workers+"--describe", "has no offset information")
	s.expect(workers+"--delete", "Deletion of requested share groups .* was successful")
}

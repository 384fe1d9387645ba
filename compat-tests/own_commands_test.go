package compat

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// ownCommands are commands of gracchus. The text behind < is the standard input.
const ownCommands = `topic create orders --partitions 3 --replication-factor 1 --config retention.ms=-1
	topic create orders
	topic create compacted --partitions 1 --config cleanup.policy=compact
	topic create many --replication-factor 5
	topic alter orders --partitions 4
	topic alter orders --partitions 1
	topic list --exclude-internal
	produce orders --format json --partition 1 < {"key":"a","value":"one","timestamp":"2026-01-01T00:00:00.000Z","headers":[{"name":"h","value":null}]}
	produce orders --format json --partition 2 --compression zstd < {"key":null,"valueBase64":"/wA=","timestamp":"2026-01-02T00:00:00.000Z"}
	produce orders --partition 0 --acks 1 < plain
	produce compacted < without a key
	produce compacted --key k < with a key
	topic describe orders --json
	consume orders --exit --partition 1,2 --format json
	consume orders --exit --partition 1 --partition 2 --format text --last 1
	consume orders --exit --partition 1 --since 2026-01-02
	consume orders --partition 0 --offset 0 --max-messages 1
	consume orders --exit --offset 9
	consume orders --group billing --partition 1
	consume compacted --group billing --from-beginning --max-messages 1
	group list
	group list --type classic --json
	group describe billing
	group reset-offsets billing --topic orders --to-datetime 2026-01-02 --execute
	group reset-offsets billing --topic compacted --to-earliest
	group describe billing --json
	group describe nobody
	group delete billing
	group delete billing
	config describe topic orders
	config alter topic orders --add-config retention.ms=5,cleanup.policy=[compact,delete]
	config alter topic orders --add-config retention.ms=never
	config alter topic orders --add-config no.such=1
	config describe topic orders --json
	config alter broker --default --add-config log.cleaner.threads=2
	config describe broker 1
	config alter user alice client app --add-config producer_byte_rate=1000 --add-config request_percentage=1.5
	config alter user alice client app --delete-config request_percentage
	config describe user --json
	acl add --allow-principal User:alice --producer --topic orders --resource-pattern-type prefixed
	acl add --deny-principal User:eve --deny-host 10.0.0.5 --operation Read --topic *
	acl list --topic orders-5 --resource-pattern-type match
	acl remove --topic orders --resource-pattern-type prefixed --operation write
	acl list --json
	topic delete compacted
	topic delete compacted`

// TestCommands runs the commands of gracchus with Kafka and with Gracchus. Outputs and exit codes must be equal.
func TestCommands(t *testing.T) {
	t.Parallel()
	o := harness.Options{Properties: []string{
		"offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0", "num.partitions=2",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
	}}
	kafka := o
	kafka.ZooKeeper = harness.ZooKeeper(t)
	brokers := [2]*harness.Broker{harness.StartKafka(t, kafka), startTarget(t, harness.Targets(t)[0], o)}
	changing := regexp.MustCompile(`"id": "[\w-]{22}"|"coordinator": \d+`) // ids of topics, and of the brokers
	run := func(b *harness.Broker, command, input string) []string {
		cmd := exec.Command(harness.Binary(t), strings.Fields(command)...)
		cmd.Env = append(os.Environ(), "GRACCHUS_BOOTSTRAP_SERVER="+b.Addr)
		cmd.Stdin = strings.NewReader(input)
		late := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
		defer late.Stop()
		out, _ := cmd.CombinedOutput() // the exit code is compared
		return append(strings.Split(changing.ReplaceAllString(string(out), "…"), "\n"), cmd.ProcessState.String())
	}
	for line := range strings.Lines(ownCommands) {
		command, input, _ := strings.Cut(strings.TrimSpace(line), " < ")
		said := [2][]string{run(brokers[0], command, input), run(brokers[1], command, input)}
		if strings.HasPrefix(command, "config describe") { // Kafka applies changes after it has confirmed them
			for end := time.Now().Add(10 * time.Second); !slices.Equal(said[0], said[1]) && time.Now().Before(end); {
				said[0] = run(brokers[0], command, input)
			}
		}
		compareLines(t, command, said[1], said[0])
		t.Logf("%s\n\t%s", command, strings.Join(said[0], "\n\t"))
	}
	checkWithoutNewGroups(t, brokers[0])
}

// checkWithoutNewGroups checks what the commands say to a broker that has only classic groups, and the topic orders.
func checkWithoutNewGroups(t *testing.T, b *harness.Broker) {
	t.Helper()
	runDocumented(t, b, `! gracchus consume orders --queue q  # shows queues need share groups
! gracchus consume orders --group g --group-protocol consumer  # shows leave it out to use the classic protocol
! gracchus group create-queue q --topic orders  # shows queues need share groups
! gracchus group config g --retry 1s  # shows no settings for groups
! gracchus config describe group  # shows no settings for groups
! gracchus group resend-dead-letters q  # shows there is no group q
gracchus group list --type share  # prints nothing
(gracchus doctor || true) | { ! grep -i queue; }  # prints nothing`)
}

package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	mirrorName     = "other"
	mirrorClientID = "mirror" // quotas of the source name it
)

// mirror runs the commands of a mirror, and compares its two clusters.
type mirror struct {
	t              *testing.T
	source, target *site
	commands       []*harness.Process // all that have run
}

// newMirror tells the target's brokers how to reach the source.
func newMirror(source, target *site) *mirror {
	lines := append([]string{"bootstrap.servers=" + strings.Join(source.linkAddrs(), ","), "client.id=" + mirrorClientID}, source.login...)
	file := filepath.Join(target.sources, mirrorName+".properties")
	require(target.t, file, os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return &mirror{t: target.t, source: source, target: target}
}

// reversed returns the mirror of the way back.
func (m *mirror) reversed() *mirror { return newMirror(m.target, m.source) }

func selecting(topics ...string) []string { return []string{"--topics", strings.Join(topics, "|")} }

// arguments returns those of "gracchus mirror VERB NAME FLAGS". A verb can have several words.
func (m *mirror) arguments(verb string, flags ...string) []string {
	args := strings.Fields(fmt.Sprintf("mirror %s %s --bootstrap-server %s", verb, mirrorName, strings.Join(m.target.cluster.Addrs(), ",")))
	if verb != "describe" {
		args = append(args, "--yes")
	}
	return append(args, flags...)
}

// launch starts a command.
func (m *mirror) launch(verb string, flags ...string) *harness.Process {
	p := harness.StartProcess(m.t, "mirror "+verb, exec.Command(harness.Binary(m.t), m.arguments(verb, flags...)...))
	m.commands = append(m.commands, p)
	return p
}

// run runs a command that must succeed.
func (m *mirror) run(verb string, flags ...string) {
	m.t.Helper()
	p := m.launch(verb, flags...)
	if err := p.Wait("by itself", mirrorPatience); err != nil {
		m.t.Fatalf("mirror %s %v: %v\n%s", verb, flags, err, p.Output())
	}
}

// refused runs a command that must exit with 1, and print a text. It returns the output.
func (m *mirror) refused(want, verb string, flags ...string) string {
	m.t.Helper()
	p := m.launch(verb, flags...)
	if err := p.Wait("by itself", mirrorPatience); !exitedWith(err, 1) || !strings.Contains(p.Output(), want) {
		m.t.Fatalf("mirror %s %v: %v, want exit status 1 and %q\n%s", verb, flags, err, want, p.Output())
	}
	return p.Output()
}

func exitedWith(err error, code int) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == code
}

// describe returns the output of "mirror describe --json", or its error message.
func (m *mirror) describe() string {
	said, _ := exec.CommandContext(within(m.t, mirrorPatience), harness.Binary(m.t), m.arguments("describe", "--json")...).CombinedOutput()
	return string(said)
}

// mirrorRow is a partition or a topic's problem in the output of "mirror describe --json".
type mirrorRow struct {
	Topic, State, Reason string
	Partition            int32
	EndOffset            int64
}

// parseRows returns the partitions, and then the problems.
func parseRows(output string) ([]mirrorRow, error) {
	var described []struct{ Partitions, TopicProblems []mirrorRow }
	if err := json.Unmarshal([]byte(output), &described); err != nil {
		return nil, fmt.Errorf("mirror describe says: %s", output)
	}
	return slices.Concat(described[0].Partitions, described[0].TopicProblems), nil
}

// state returns the state of a topic's first partition, or the reason why the mirror leaves the topic out.
func (m *mirror) state(topic string) string {
	rows, err := parseRows(m.describe())
	if err != nil {
		return err.Error()
	}
	for _, row := range rows {
		if row.Topic == topic {
			return row.State
		}
	}
	return ""
}

// describeAfterFailure runs "mirror describe" while the brokers still run. A failed test shows the output of its processes.
func (m *mirror) describeAfterFailure() {
	if m.t.Failed() {
		m.launch("describe").Wait("by itself", mirrorPatience)
	}
}

// awaitStopped waits for the state of a partition, which must have stayed as it was.
func (m *mirror) awaitStopped(before logView, want string) {
	m.t.Helper()
	slowPoller.UntilNil(m.t, before.topic+" has stopped", func() error {
		state := m.state(before.topic)
		return checkStopped(before, m.target.read(before.topic)[0], state, want)
	})
}

// awaitCopying waits until the target has all that the source has now.
func (m *mirror) awaitCopying(topics ...string) {
	m.t.Helper()
	defer m.describeAfterFailure()
	for _, topic := range topics {
		for p := range int32(len(m.source.awaitTopic(topic).Partitions)) {
			want := listOffset(m.t, m.source.client, topic, p, latestOffset).offset
			slowPoller.UntilNil(m.t, partitionName(topic, p)+" follows", func() error {
				if got := listOffset(m.t, m.target.client, topic, p, latestOffset).offset; got < want {
					return fmt.Errorf("it ends at %d, want %d", got, want)
				}
				return nil
			})
		}
	}
}

// awaitEqual waits until topics have caught up with an idle source, and checks them and their replicas.
func (m *mirror) awaitEqual(topics ...string) {
	m.t.Helper()
	defer m.describeAfterFailure()
	for _, topic := range topics {
		var sources, copies []logView
		slowPoller.UntilNil(m.t, topic+" has caught up", func() (err error) {
			copies, sources = m.target.read(topic), m.source.read(topic)
			if len(copies) != len(sources) {
				return fmt.Errorf("it has %d partitions, want %d", len(copies), len(sources))
			}
			for p := range sources {
				if err := checkCaughtUp(sources[p], copies[p]); err != nil {
					return fmt.Errorf("partition %d: %w", p, err)
				}
			}
			return nil
		})
		for _, v := range copies {
			require(m.t, v, checkEpoch(v))
		}
		m.checkReplicas(m.source, copies)
		if got, want := m.target.awaitTopic(topic).TopicID, m.source.awaitTopic(topic).TopicID; got != want {
			m.t.Fatalf("%s has the id %x, want %x", topic, got, want)
		}
	}
}

// checkReplicas compares the files of the target's replicas with the leaders of a site, up to the ends of copies.
// It tries again, because the cleaner replaces files, and a replica outside the ISR may be behind.
func (m *mirror) checkReplicas(original *site, copies []logView) {
	m.t.Helper()
	topic, brokers := copies[0].topic, m.target.cluster.Members
	tiered := m.target.settings(topic)["remote.storage.enable"] == "true"
	slowPoller.UntilNil(m.t, "all replicas have the batches of "+topic, func() error {
		replicas := map[string]logView{}
		for _, v := range copies {
			for _, broker := range brokers {
				replica, err := v.onDisk(broker, tiered)
				if err != nil {
					return err
				}
				replicas[fmt.Sprintf("%v on broker %d", v, broker.ID)] = replica
			}
		}
		want := original.read(topic)
		for name, replica := range replicas {
			if err := errors.Join(checkBytes(want[replica.partition], replica), checkTxnIndex(replica)); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

// checkPromoted compares topics with the source after "mirror promote".
func (m *mirror) checkPromoted(topics ...string) {
	m.t.Helper()
	for _, topic := range topics {
		copies := m.target.read(topic)
		for p, source := range m.source.read(topic) {
			require(m.t, source, checkPromoted(source, copies[p]))
		}
	}
}

// checkWritable lets new producers write after a switch. Each batch has the sequence numbers of a first batch at
// the source. Then the topic and its replicas must have these records, and the acknowledged ones.
func (m *mirror) checkWritable(topic string, acknowledged ...*kgo.Record) {
	m.t.Helper()
	partitions := len(m.target.awaitTopic(topic).Partitions)
	for range 3 {
		acknowledged = slices.Concat(acknowledged, m.target.write(newRecords(topic, partitions, firstBatch)))
	}
	views := m.target.read(topic)
	for _, v := range views {
		require(m.t, v, checkAcknowledged(v, acknowledged))
	}
	m.checkReplicas(m.target, views)
}

// firstBatch is the number of records in the first batch of most producers, on both sides.
const firstBatch = 10

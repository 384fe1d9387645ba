package cluster

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	withoutMirrors = "473e5075" // a release without mirror.version
	beforeDrills   = "cf5c15fb" // the last release with level 2
)

// runOn restarts brokers with another binary. "" is the present one.
func (s *site) runOn(binary string, brokers ...int) {
	for _, id := range brokers {
		broker := s.cluster.Member(id)
		broker.Terminate(mirrorPatience)
		broker.UseBinary(binary)
		broker.Start()
		s.awaitInSync()
	}
}

// expectCommand runs the present program, and checks a part of its output and its exit code.
func (s *site) expectCommand(command, want string, codes ...int) {
	s.t.Helper()
	args := append(strings.Fields(command), "--bootstrap-server", strings.Join(s.cluster.Addrs(), ","))
	program := exec.Command(harness.Binary(s.t), args...)
	out, err := program.CombinedOutput()
	if !slices.Contains(codes, program.ProcessState.ExitCode()) || !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
		s.t.Errorf("%s: %v, want one of the exit codes %v, and %q\n%s", command, err, codes, want, out)
	}
}

func (s *site) expectDoctorToFail(want string) {
	s.t.Helper()
	s.expectCommand("doctor", want, 11)
}

// expectDoctorToPass allows warnings, because the disk of the test may be almost full.
func (s *site) expectDoctorToPass() {
	s.t.Helper()
	s.expectCommand("doctor", "", 0, 10)
}

// TestMirrorGoingBack takes the steps of docs/reference/upgrades.md, and shows what happens without them.
func TestMirrorGoingBack(t *testing.T) {
	t.Parallel()
	const topic = "orders"
	earlier := harness.Earlier(t, withoutMirrors)
	m := newMirror(startSite(t, harness.ClusterOptions{Brokers: 2}), startSite(t, harness.ClusterOptions{Brokers: 1}))
	m.source.createTopic(topic, 1)
	m.source.write(newRecords(topic, 1, 1))
	m.run("create", "--topics", topic)
	m.run("promote", "--still", "1s", "--fence", m.source.adminFile())

	m.source.expectDoctorToPass()
	m.source.runOn(earlier, 2)
	m.source.expectDoctorToFail("state fenced, but level 2 of the feature mirror.version is missing on broker 2")
	m.source.runOn(earlier, 1)
	m.source.expectDoctorToFail("No broker has the feature mirror.version")

	const change = "config alter topic " + topic + " --add-config retention.ms=1000000"
	m.run("delete")
	m.target.runOn(earlier, 1)
	m.target.expectCommand(change, "gracchus.mirror.state", 1)
	m.target.expectDoctorToFail("remove gracchus.mirror.state")
	m.target.runOn("", 1)
	m.target.expectCommand("config alter topic "+topic+" --delete-config gracchus.mirror.state", "", 0)
	m.target.runOn(earlier, 1)
	m.target.expectCommand(change, "", 0)
	m.target.expectCommand("config alter broker --default --add-config log.retention.ms=1000000", "", 0)
	m.target.expectDoctorToPass()
	m.target.write(newRecords(topic, 1, 1))
	m.source.write(newRecords(topic, 1, 1)) // the fence has no effect
}

// TestMirrorDrillBesideEarlierRelease checks that doctor finds a broker that knows mirrors, but no drills.
func TestMirrorDrillBesideEarlierRelease(t *testing.T) {
	t.Parallel()
	const topic = "orders"
	earlier := harness.Earlier(t, beforeDrills)
	m := newMirror(startSite(t, harness.ClusterOptions{Brokers: 1}), startSite(t, harness.ClusterOptions{Brokers: 1}))
	m.source.createTopic(topic, 1)
	m.source.write(newRecords(topic, 1, 1))
	m.run("create", "--topics", topic)
	m.awaitEqual(topic)
	m.target.set(topic, "gracchus.mirror.state", "drill-starting")
	upTo(mirrorPatience).Until(t, "the drill has begun", func() bool { return m.target.settings(topic)["gracchus.mirror.state"] == "drill" })
	m.target.write(newRecords(topic, 1, 1))

	m.target.runOn(earlier, 1)
	m.target.expectDoctorToFail("state drill, but level 3 of the feature mirror.version is missing on broker 1")
	err := m.target.newClient().ProduceSync(m.target.ctx(), newRecords(topic, 1, 1)...).FirstErr()
	if !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a write in the drill got %v from the earlier release", err)
	}
	m.target.runOn("", 1)
	m.target.write(newRecords(topic, 1, 1))
}

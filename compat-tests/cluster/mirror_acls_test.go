package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// command runs a command of gracchus against the site.
func (s *site) command(line string) string {
	s.t.Helper()
	return harness.Run(s.t, mirrorPatience, exec.Command(harness.Binary(s.t), append(strings.Fields(line), "-b", s.cluster.Addrs()[0])...))
}

func (m *mirror) compareACLs() error {
	got, want := m.target.command("acl list"), m.source.command("acl list")
	if got != want {
		return fmt.Errorf("got\n%s\nwant\n%s", got, want)
	}
	return nil
}

// TestMirrorACLsAndQueues moves a queue and the ACLs from Kafka 4.3.1 to three brokers.
func TestMirrorACLsAndQueues(t *testing.T) {
	t.Parallel()
	source := startSecuredSite(t, harness.ClusterOptions{Brokers: 1, Kafka: []int{1}, Release: harness.KRaftRelease, Properties: []string{
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1", "share.coordinator.state.topic.num.partitions=1",
		"group.share.delivery.count.limit=7",
	}}, "PLAIN")
	target := startSite(t, harness.ClusterOptions{Brokers: 3, Properties: []string{
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "share.coordinator.state.topic.num.partitions=3",
	}})
	m := newMirror(source, target)
	// work finishes the jobs from first to end.
	work := func(s *site, first, end int64) {
		t.Helper()
		worker := s.newClient(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		defer worker.Close()
		jobs := worker.PollFetches(within(t, mirrorPatience)).Records()
		if len(jobs) != int(end-first) || jobs[0].Offset != first {
			t.Fatalf("got %d jobs, want those from %d to %d", len(jobs), first, end)
		}
		worker.MarkAcks(kgo.AckAccept, jobs...)
		require(t, "accept the jobs", worker.FlushAcks(s.ctx()))
	}
	source.createTopic("jobs", 1)
	source.command("config alter group workers --add-config share.auto.offset.reset=earliest")
	for _, first := range []int64{0, 5} {
		source.write(newRecords("jobs", 1, 5))
		work(source, first, first+5)
	}
	source.write(newRecords("jobs", 1, 5))

	m.refused("allow it Describe on the cluster", "create", "--topics", "jobs", "--acls")
	source.command("acl add --allow-principal User:mirror --cluster --operation Describe")
	source.command("acl add --allow-principal User:app --transactional-id pay. --resource-pattern-type prefixed --operation Write")
	target.command("acl add --allow-principal User:stranger --topic jobs --operation Read")
	m.run("create", "--topics", "jobs", "--acls")
	deny := func(rule, problem string) {
		source.command("acl add " + rule)
		upTo(mirrorPatience).Until(t, "describe shows "+problem, func() bool { return strings.Contains(m.describe(), problem) })
	}
	const unusable = "--deny-principal User:app --group a/b --operation Read"
	deny(unusable, "cannot store or enforce")
	m.refused("cannot store or enforce", "promote", "--still", "0s", "--wait", "1s")
	source.command("acl remove --yes " + unusable)
	upTo(mirrorPatience).Until(t, "the queue has followed", func() bool {
		own, err := target.admin.DescribeShareGroupOffsets(t.Context(), "workers")
		return err == nil && len(own["workers"].Offsets) > 0 && !strings.Contains(m.describe(), "cannot store or enforce")
	})
	deny("--deny-principal User:mirror --group workers --operation DescribeConfigs", "DescribeConfigs on the group") // promote only warns
	fence := filepath.Join(t.TempDir(), "admin.properties")
	require(t, fence, os.WriteFile(fence, []byte("bootstrap.servers="+source.cluster.Addrs()[0]), 0o600))
	m.run("promote", "--still", "0s", "--fence", fence)

	if described := m.describe(); strings.Contains(described, `"acls"`) {
		t.Errorf("the ACLs still follow: %s", described)
	}
	source.command("acl remove --yes --allow-principal User:mirror --cluster --operation Describe")
	source.command("acl remove --yes --deny-principal User:* --topic jobs --operation Write")
	slowPoller.UntilNil(t, "the ACLs are equal", m.compareACLs)
	settings := target.command("config describe group workers")
	for _, want := range []string{"share.delivery.count.limit\t7", "share.auto.offset.reset\tearliest"} {
		if !strings.Contains(settings, want) {
			t.Errorf("the queue lacks %s:\n%s", want, settings)
		}
	}
	work(target, 5, 15) // Kafka reports the start offset from before its last acknowledgement
}

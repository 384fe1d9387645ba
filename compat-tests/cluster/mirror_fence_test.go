package cluster

import (
	"maps"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	fencedTopic   = "orders"
	unfencedTopic = "other" // the mirror leaves it out
)

// fenceWorld has a mirror whose source gets a fence.
type fenceWorld struct {
	*mirror
	user  *site // the source, for clients that are no super users
	flags []string
}

// TestMirrorFence tries "mirror promote --fence" with each kind of source that has an authorizer.
func TestMirrorFence(t *testing.T) {
	t.Parallel()
	for _, kind := range sourceKinds {
		if kind.options.Release == olderKafka {
			continue
		}
		t.Run(kind.name, func(t *testing.T) {
			o := kind.options
			o.Brokers = 1
			s := startSecuredSite(t, o, kind.mechanism)
			s.allow(kadm.NewACLs().Topics("*").TransactionalIDs("*").Operations(kadm.OpWrite))
			w := startFenceWorld(s)
			endOpen := w.user.begin(newRecords(fencedTopic, faultPartitions, 1))
			w.giveUp()
			endOpen(kgo.TryAbort)
			w.promoteUnderLoad()
		})
	}
}

// TestMirrorFenceWithoutAuthorizer checks that the command fails if Kafka cannot have a fence, although no producer runs.
func TestMirrorFenceWithoutAuthorizer(t *testing.T) {
	onKafka(t, func(t *testing.T, o harness.ClusterOptions) {
		w := startFenceWorld(startSite(t, o))
		w.refused("authorizer", "promote", w.flags...)
		w.checkStillFollows()
	})
}

// TestMirrorFenceWithoutACLs has a topic that everyone may use, because it has no ACL. A fence would be its first one, and
// lock out the readers and the mirror. So the command must fail until these have an ACL.
func TestMirrorFenceWithoutACLs(t *testing.T) {
	onKafka(t, func(t *testing.T, o harness.ClusterOptions) {
		o.Properties = []string{"allow.everyone.if.no.acl.found=true"}
		s := startSecuredSite(t, o, "PLAIN")
		_, err := s.admin.DeleteACLs(s.ctx(), allACLs())
		require(t, "delete the ACLs", err)
		upTo(mirrorPatience).Until(t, "the source has no ACLs", func() bool { return len(s.acls()) == 0 })
		w := startFenceWorld(s)
		w.refused("allow.everyone.if.no.acl.found", "promote", w.flags...)
		w.checkStillFollows()
		s.allow(kadm.NewACLs().Topics(fencedTopic).Operations(kadm.OpAll))
		w.promoteUnderLoad()
	})
}

// onKafka runs a test with one broker of Kafka 3.9.2, and with one of 4.3.1.
func onKafka(t *testing.T, test func(*testing.T, harness.ClusterOptions)) {
	t.Parallel()
	for name, release := range map[string]string{"Kafka-3.9": "", "Kafka-4.3": harness.KRaftRelease} {
		t.Run(name, func(t *testing.T) { test(t, harness.ClusterOptions{Brokers: 1, Kafka: []int{1}, Release: release}) })
	}
}

func startFenceWorld(s *site) *fenceWorld {
	user := *s
	user.opts = s.asUser
	w := &fenceWorld{newMirror(s, startSite(s.t, harness.ClusterOptions{Brokers: 1})), &user, []string{"--still", "1s", "--fence", s.adminFile()}}
	s.createTopic(fencedTopic, faultPartitions)
	s.createTopic(unfencedTopic, 1)
	w.run("create", "--topics", fencedTopic)
	w.checkStillFollows()
	return w
}

func allACLs() *kadm.ACLBuilder {
	return kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts()
}

func (s *site) acls() map[kadm.DescribedACL]bool {
	results, err := s.admin.DescribeACLs(s.ctx(), allACLs())
	require(s.t, "describe the ACLs", err)
	all := map[kadm.DescribedACL]bool{}
	for _, result := range results {
		require(s.t, "describe the ACLs", result.Err)
		for _, acl := range result.Described {
			all[acl] = true
		}
	}
	return all
}

func (w *fenceWorld) tryWrite(topic string) error {
	producer := w.user.newClient()
	defer producer.Close()
	return producer.ProduceSync(w.user.ctx(), newRecords(topic, 1, 1)...).FirstErr()
}

func (w *fenceWorld) checkStillFollows() {
	w.t.Helper()
	slowPoller.UntilNil(w.t, "the source takes writes", func() error { return w.tryWrite(fencedTopic) })
	w.awaitEqual(fencedTopic)
}

// launchFence starts the command, and waits until writers are refused.
func (w *fenceWorld) launchFence(flags ...string) *harness.Process {
	w.t.Helper()
	p := w.launch("promote", append(flags, w.flags...)...)
	upTo(mirrorPatience).Until(w.t, "the source refuses writes", func() bool {
		if p.Ended() {
			w.t.Fatalf("the command has ended before the source refused a write:\n%s", p.Output())
		}
		return isFenced(w.tryWrite(fencedTopic))
	})
	return p
}

// giveUp needs an open transaction. The command must remove its fence after --wait, and after Ctrl-C.
func (w *fenceWorld) giveUp() {
	before := w.source.acls()
	p := w.launchFence("--wait", "8s")
	if err := p.Wait("after --wait", mirrorPatience); !exitedWith(err, 1) || !strings.Contains(p.Output(), "a transaction is open") {
		w.t.Fatalf("the command ends with %v, want exit status 1 because of the transaction:\n%s", err, p.Output())
	}
	w.checkStillFollows()
	if w.launchFence().Signal(syscall.SIGINT, mirrorPatience) == nil {
		w.t.Fatal("the command exits with 0 after Ctrl-C")
	}
	w.checkStillFollows()
	if now := w.source.acls(); !maps.Equal(now, before) {
		w.t.Fatalf("the source has the ACLs %v, want %v", now, before)
	}
}

// promoteUnderLoad kills the first command. A transaction commits behind its fence, and the second command completes the switch.
func (w *fenceWorld) promoteUnderLoad() {
	load := startMirrorLoad(w.user, fencedTopic)
	load.addTransactions("first", kversion.Stable(), fencedTopic)
	load.addTransactions("second", kversion.V3_9_0(), fencedTopic)
	late := newRecords(fencedTopic, faultPartitions, 1)
	endOpen := w.user.begin(late)
	load.awaitProgress()
	w.launchFence().Kill()
	endOpen(kgo.TryCommit)
	w.run("promote", w.flags...)
	if err := w.tryWrite(fencedTopic); !isFenced(err) {
		w.t.Fatalf("a write after the switch: %v, want a refusal", err)
	}
	require(w.t, "a write to another topic", w.tryWrite(unfencedTopic))
	require(w.t, "a reader behind the fence", w.user.newClient(kgo.ConsumeTopics(fencedTopic)).PollFetches(w.user.ctx()).Err())
	w.checkWritable(fencedTopic, append(late, load.end()...)...)
	w.checkPromoted(fencedTopic)
}

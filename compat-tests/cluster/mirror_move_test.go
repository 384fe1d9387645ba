package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestMirrorMove moves applications from three brokers of Kafka 4.3.1 to three of Gracchus. A broker restarts on
// each side while the mirror copies under load. Each client has two groups: one moves before the producers, and
// one after them. Each group must get each record exactly once.
func TestMirrorMove(t *testing.T) {
	const topic = "orders"
	source := startSite(t, harness.ClusterOptions{Brokers: 3, Kafka: []int{1, 2, 3}, Release: harness.KRaftRelease})
	target := startSite(t, harness.ClusterOptions{Brokers: 3})
	m := newMirror(source, target)
	source.createTopic(topic, faultPartitions)
	producers := startMirrorLoad(source, topic, topic)
	producers.awaitProgress()
	m.run("create", "--topics", topic)
	for _, s := range []*site{source, target} {
		s.awaitTopic(topic)
		s.cluster.Member(2).Terminate(mirrorPatience)
		s.cluster.Member(2).Start()
		s.awaitInSync()
	}

	var early, late []*movingGroup
	for _, library := range []string{"java", "librdkafka", "franz-go", "sarama"} {
		early, late = append(early, newMovingGroup(library, "early", topic)), append(late, newMovingGroup(library, "late", topic))
	}
	all := slices.Concat(early, late)
	joinAndRead(source, all)
	for _, g := range early {
		g.leave()
	}
	for _, g := range early {
		target.awaitOffsets(g.name, source.offsets(g.name)...)
	}
	joinAndRead(target, early)
	for _, g := range late {
		g.leave()
	}
	producers.awaitProgress() // so that the late groups must read copied records
	acknowledged := producers.end()

	m.run("promote", "--still", "1s")
	producers = startMirrorLoad(target, topic, topic)
	m.checkPromoted(topic)
	source.killAll()
	joinAndRead(target, late)
	m.checkWritable(topic, append(acknowledged, producers.end()...)...)
	views := target.read(topic)
	for _, g := range all {
		g.awaitCommits(target, views)
		g.leave()
		g.check(t)
		for _, v := range views {
			if got := len(g.of(v.partition)); int64(got) != v.end {
				t.Errorf("%s has read %d records of %v, want %d", g.name, got, v, v.end)
			}
		}
		t.Logf("%s has read %d records", g.name, g.count())
	}
}

// movingGroup is a consumer group with one member, which commits all that it has read before it leaves.
type movingGroup struct {
	*seen
	library, topic string
	leave          func()
}

func newMovingGroup(library, when, topic string) *movingGroup {
	return &movingGroup{seen: &seen{name: library + "-" + when, offsets: map[int32][]int64{}}, library: library, topic: topic}
}

// joinAndRead starts the members, and waits until they have committed all present records.
func joinAndRead(s *site, groups []*movingGroup) {
	for _, g := range groups {
		switch g.library {
		case "java":
			g.joinProgram(s, harness.CompileJava(s.t, "clients-4", "../clients/*.java").Command("GroupMember"))
		case "librdkafka":
			g.joinProgram(s, exec.Command(harness.Fetch(s.t, "python"), "../clients/group_member.py"))
		case "franz-go":
			g.joinFranz(s)
		case "sarama":
			g.joinSarama(s)
		}
	}
	views := s.read(groups[0].topic)
	for _, g := range groups {
		g.awaitCommits(s, views)
	}
}

func (g *movingGroup) awaitCommits(s *site, views []logView) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, g.name+" has caught up", func() error {
		offsets := s.offsets(g.name)
		if !slices.EqualFunc(offsets, views, func(o kadm.Offset, v logView) bool { return o.At >= v.end }) {
			return fmt.Errorf("it has the offsets %v", offsets)
		}
		return nil
	})
}

// joinProgram gives the program a file for its output, because a process keeps only a limited number of lines.
func (g *movingGroup) joinProgram(s *site, program *exec.Cmd) {
	file := filepath.Join(s.t.TempDir(), "records")
	p := harness.StartProcess(s.t, g.name, exec.Command("sh", slices.Concat([]string{"-c", `exec "$@" >"$0"`, file}, program.Args,
		[]string{strings.Join(s.cluster.Addrs(), ","), g.name, g.topic, "range", "45000"})...))
	g.leave = func() {
		ended := p.Signal(syscall.SIGTERM, mirrorPatience)
		said, err := os.ReadFile(file)
		require(s.t, g.name, err)
		if !bytes.HasSuffix(said, []byte("closed 0\n")) {
			s.t.Fatalf("%s has not closed its consumer: %v", g.name, ended)
		}
		for line := range strings.Lines(string(said)) {
			var r kgo.Record
			if _, err := fmt.Sscanf(line, "record %d %d", &r.Partition, &r.Offset); err == nil {
				g.add(r.Partition, r.Offset)
			}
		}
	}
}

// consume runs a member until leave is called.
func (g *movingGroup) consume(t *testing.T, member func(context.Context) error) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- member(ctx) }()
	g.leave = func() {
		cancel()
		require(t, g.name, <-ended)
	}
}

func (g *movingGroup) joinFranz(s *site) {
	consumer := s.newClient(kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic), kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	g.consume(s.t, func(ctx context.Context) (err error) {
		defer consumer.Close()
		for ctx.Err() == nil && err == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { g.add(r.Partition, r.Offset) })
			err = consumer.CommitUncommittedOffsets(s.t.Context())
		}
		return err
	})
}

func (g *movingGroup) joinSarama(s *site) {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	member, err := sarama.NewConsumerGroup(s.cluster.Addrs(), g.name, config)
	require(s.t, g.name, err)
	g.consume(s.t, func(ctx context.Context) (err error) {
		for ctx.Err() == nil && err == nil {
			err = member.Consume(ctx, []string{g.topic}, saramaMember{g.add})
		}
		return errors.Join(err, member.Close())
	})
}

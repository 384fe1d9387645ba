package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// setAside returns the values that a broker has set aside, and their size.
func (c *tieredCase) setAside(b *simulator.Node) (values []string, bytes int) {
	for _, f := range b.Broker().Parts().Store.Directories.AsideFiles() {
		content, err := vfs.ReadFile(b.Disk, f.Path, 1<<20)
		c.check(err)
		bytes += len(content)
		for batch := range simulator.BatchesOf(content) {
			values = append(values, simulator.FirstValue(batch))
		}
	}
	slices.Sort(values)
	return values, bytes
}

func setAsideProblems(b *simulator.Node) []diagnose.Problem {
	local := b.Broker().Parts().Diagnosis()
	return slices.DeleteFunc(local.Problems(time.Now()), func(p diagnose.Problem) bool { return p.Check != diagnose.CheckSetAsideRecords })
}

// failOverToSecond kills broker 1, and lets broker 2 lead and take more records. Then broker 1 returns as its follower. kept has
// the records that broker 2 had when it was killed.
func (c *tieredCase) failOverToSecond(kept []string) {
	first, second := c.Nodes[0], c.Nodes[1]
	first.Kill()
	second.Start()
	c.awaitLeader(2)
	later := c.write("late", 3)
	first.Start()
	c.AwaitSettled()
	c.readsFrom(0, slices.Concat(kept, later))
}

// makeFirstTheController restarts all other brokers.
func (c *tieredCase) makeFirstTheController() {
	first, others := c.Nodes[0], c.Nodes[1:]
	for _, b := range others {
		b.Terminate()
	}
	c.await("broker 1 is the controller", func() bool {
		_, active := first.Broker().Parts().Controller.Active()
		return active && len(first.Broker().Parts().View.Snapshot().Brokers()) == 1
	})
	for _, b := range others {
		b.Restart()
	}
	c.await("all brokers are back", func() bool { return len(first.Broker().Parts().View.Snapshot().Brokers()) == len(c.Nodes) })
}

func TestUncleanElectionSetsRecordsAside(t *testing.T) {
	for _, tiered := range []bool{false, true} {
		runBeforeTiered(t, 3, func(c *tieredCase) {
			first, second := c.Nodes[0], c.Nodes[1]
			simulator.CreateTopicOnBrokers(c.T, c.kafka, simulator.MainTopic, "1", 1, 2)
			c.alter(simulator.MainTopic, "segment.bytes=750", "unclean.leader.election.enable=true", "local.retention.bytes=1", fmt.Sprint("remote.storage.enable=", tiered))
			kept := c.write("kept", 15)
			second.Kill()
			lost, from := c.write("lost", 20), 15
			if tiered {
				c.has(0, 30, 3)
				kept = append(kept, lost[:15]...) // the new leader finds them in the store
				lost, from = lost[15:], 30
			}
			time.Sleep(10 * time.Second) // for the checkpoint
			c.failOverToSecond(kept)

			values, bytes := c.setAside(first)
			if !slices.Equal(values, lost) {
				c.T.Fatalf("set aside: %q, want %q", values, lost)
			}
			simulator.Scrape(c.T, first.Broker()).Expect(c.T, fmt.Sprintf(`gracchus_log_directory_set_aside_bytes{logDirectory="/a"} %d`, bytes))
			problems := setAsideProblems(first)
			if len(problems) != 1 || !strings.Contains(problems[0].Do, "`gracchus log dump /a/gracchus-aside.*.log`") ||
				!slices.Equal(problems[0].Affected, []string{fmt.Sprintf("%v (offsets %d to 34)", simulator.MainPartition(0), from)}) {
				c.T.Errorf("problems: %+v", problems)
			}

			for _, f := range first.Broker().Parts().Store.Directories.AsideFiles() {
				c.check(first.Disk.Remove(f.Path))
			}
			time.Sleep(11 * time.Second)
			if problems := setAsideProblems(first); len(problems) > 0 {
				c.T.Errorf("problems without files: %+v", problems)
			}
		})
	}
}

func TestFailoverSetsNothingAside(t *testing.T) {
	runBeforeTiered(t, 3, func(c *tieredCase) {
		first, second := c.Nodes[0], c.Nodes[1]
		c.makeFirstTheController() // another one would survive it, and remove broker 2 from the ISR
		simulator.CreateTopicOnBrokers(c.T, c.kafka, simulator.MainTopic, "1", 1, 2)
		kept := c.write("kept", 5)
		time.Sleep(10 * time.Second) // for the checkpoint
		hasty := fullCase{tieredCase: c}.clientWith(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
		defer hasty.Close()
		second.Kill()
		c.check(hasty.ProduceSync(c.T.Context(), &kgo.Record{Topic: simulator.MainTopic, Value: []byte("uncommitted")}).FirstErr())
		c.failOverToSecond(kept)
		if values, _ := c.setAside(first); len(values) > 0 {
			c.T.Errorf("set aside: %q", values)
		}
	})
}

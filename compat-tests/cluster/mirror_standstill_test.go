package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	// standstillLimit is how long a partition may be behind and stand still without a reason. Brokers promise 30 seconds.
	standstillLimit = 60 * time.Second
	// standstillPause is the time between two looks at the partitions.
	standstillPause = 2 * time.Second
)

// standstills has the partitions that are behind and look healthy, by name.
type standstills map[string]standstill

type standstill struct {
	offset int64
	since  time.Time
}

// check: a partition that is behind moves, or reports a reason. sourceEnd comes from the source itself, because a mirror that
// hangs may not know it.
func (s standstills) check(now time.Time, row mirrorRow, sourceEnd int64) error {
	name := partitionName(row.Topic, row.Partition)
	if !row.looksHealthy() || row.EndOffset >= sourceEnd {
		delete(s, name)
		return nil
	}
	last, known := s[name]
	if !known || last.offset != row.EndOffset {
		s[name] = standstill{row.EndOffset, now}
		return nil
	}
	stood := now.Sub(last.since)
	if stood > standstillLimit {
		return fmt.Errorf("%s has stood at offset %d of %d for %v, and is %s without a reason",
			name, row.EndOffset, sourceEnd, stood.Round(time.Second), row.State)
	}
	return nil
}

func (row mirrorRow) looksHealthy() bool {
	return (row.State == "following" || row.State == "starting") && row.Reason == ""
}

// watchStandstills checks all partitions in the background, until the test ends or the caller calls end.
func (m *mirror) watchStandstills() (end func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	binary, describe := harness.Binary(m.t), m.arguments("describe", "--json")
	source := kadm.NewClient(m.source.newClient())
	var running sync.WaitGroup
	running.Go(func() {
		defer source.Close()
		still, sourceEnds := standstills{}, map[string]int64{}
		for pause := time.Tick(standstillPause); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case <-pause:
			}
			noteEnds(ctx, source, sourceEnds)
			output, _ := exec.CommandContext(ctx, binary, describe...).Output()
			rows, err := parseRows(string(output))
			if err != nil { // the command has failed, so nothing looks healthy
				clear(still)
			}
			for _, row := range rows {
				err := still.check(time.Now(), row, sourceEnds[partitionName(row.Topic, row.Partition)])
				if err != nil {
					m.t.Error(err)
					return
				}
			}
		}
	})
	m.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// noteEnds updates the high watermarks of a cluster's partitions. Those without a response keep their last value.
func noteEnds(ctx context.Context, cluster *kadm.Client, ends map[string]int64) {
	ctx, cancel := context.WithTimeout(ctx, standstillPause)
	defer cancel()
	listed, _ := cluster.ListEndOffsets(ctx)
	listed.Each(func(o kadm.ListedOffset) {
		if o.Err == nil {
			ends[partitionName(o.Topic, o.Partition)] = o.Offset
		}
	})
}

// awaitReason waits until the only partition of a topic says why it stands still. It must look healthy again after heal.
func (m *mirror) awaitReason(topic string, heal func()) {
	m.t.Helper()
	defer m.describeAfterFailure()
	var row mirrorRow
	await := func(what string, is func() bool) {
		slowPoller.UntilNil(m.t, topic+" "+what, func() error {
			if m.t.Failed() { // see watchStandstills
				m.t.FailNow()
			}
			rows, err := parseRows(m.describe())
			if len(rows) != 1 {
				return fmt.Errorf("the mirror has the rows %+v: %v", rows, err)
			}
			row = rows[0]
			if !is() {
				time.Sleep(standstillPause)
				return fmt.Errorf("it reports %+v", row)
			}
			return nil
		})
	}
	await("reports a reason", func() bool { return row.Reason != "" && row.State != "unknown" && row.State != "starting" })
	m.t.Logf("%s is %s: %s", topic, row.State, row.Reason)
	heal()
	m.awaitEqual(topic)
	await("looks healthy", func() bool { return row.looksHealthy() })
}

// TestMirrorStandstill stops a partition for longer than the faults of TestMirrorFaults do, and without an error response.
// TestMirrorSlowStore has one more cause.
func TestMirrorStandstill(t *testing.T) {
	t.Parallel()
	const topic = "orders"
	for name, cause := range map[string]func(*mirror) (heal func()){
		"link": func(m *mirror) func() {
			m.source.onLinks((*harness.Link).Cut)
			return func() { m.source.onLinks((*harness.Link).Heal) }
		},
		"quota": func(m *mirror) func() { // no batch fits into its window
			m.source.setQuota(mirrorClientID, 10_000)
			return func() { m.source.setQuota(mirrorClientID, 0) }
		},
		"replicas": func(m *mirror) func() { // the ISR is too small
			leader := int(m.target.awaitTopic(topic).Partitions[0].Leader)
			m.target.cluster.Member(3 - leader).Terminate(mirrorPatience)
			return m.target.startAll
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMirror(startSite(t, harness.ClusterOptions{Brokers: 1}), startSite(t, harness.ClusterOptions{Brokers: 2}))
			m.source.createTopic(topic, 1)
			m.source.write(newRecords(topic, 1, firstBatch))
			m.run("create", "--topics", topic)
			m.awaitEqual(topic)
			m.watchStandstills()
			heal := cause(m)
			m.source.writeMegabytes(topic, 3)
			m.awaitReason(topic, heal)
		})
	}
}

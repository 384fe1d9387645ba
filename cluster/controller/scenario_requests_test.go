package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/twmb/franz-go/pkg/kerr"
)

func describeDeletions(deletions []replicastatus.Deletion, err error) string {
	if err != nil {
		return codeName(err)
	}
	var out []string
	for _, d := range deletions {
		out = append(out, fmt.Sprintf("%s brokers=%v down=%v stuck=%v", d.Topic, d.Brokers, d.Down, d.Stuck))
	}
	return strings.Join(out, "\n")
}

// request runs the commands of TestScenarios that call the controller's API.
func (s *scenario) request(t *testing.T, d *datadriven.TestData) string {
	tc := s.cluster
	var id int32
	d.MaybeScanArgs(t, "id", &id)
	switch d.Cmd {
	case "isr":
		return s.alterPartition(t, d)
	case "shutdown":
		led, err := tc.controller.ControlledShutdown(tc.ctx, id, s.brokerEpoch(t, d, id))
		if err != nil {
			return codeName(err)
		}
		return fmt.Sprint("still leads ", led)
	case "elect":
		tps := partitionsArg(d)
		results, err := tc.controller.ElectLeaders(tc.ctx, d.HasArg("unclean"), tps)
		if err != nil {
			return codeName(err)
		}
		var out []string
		for i, r := range results {
			if r.Err != nil {
				out = append(out, fmt.Sprintf("%v %v", tps[i], r.Err))
			} else {
				out = append(out, fmt.Sprintf("%v leader=%d", tps[i], r.Leader))
			}
		}
		return strings.Join(out, "\n")
	case "deletions":
		return describeDeletions(tc.controller.Deletions(tc.ctx))
	case "release":
		return describeDeletions(tc.controller.ReleaseFromDeletions(tc.ctx, id))
	case "reassign":
		return s.reassign(t, d)
	case "reassignments":
		running, err := tc.controller.Reassignments(tc.ctx, partitionsArg(d))
		if err != nil {
			return codeName(err)
		}
		var out []string
		for _, r := range running {
			out = append(out, fmt.Sprint(r.TopicPartition, describeAssignment(r.ReplicaAssignment)))
		}
		return strings.Join(out, "\n")
	case "old-reassign":
		targets := map[protocol.TopicPartition][]int32{}
		for line := range strings.Lines(d.Input) {
			name, replicas, _ := strings.Cut(strings.TrimSpace(line), " ")
			tp, _ := protocol.ParseTopicPartitionDir(name)
			for id := range strings.SplitSeq(replicas, ",") {
				n, err := strconv.Atoi(id)
				tc.must(err)
				targets[tp] = append(targets[tp], int32(n))
			}
		}
		data, err := zkmeta.EncodeReassignment(targets)
		tc.must(err)
		_, err = tc.admin.Session().Do1(tc.ctx, 0, session.Create(zkmeta.ReassignPartitionsPath, data, session.Persistent))
		tc.must(err)
		return "ok"
	case "assignment":
		var topic string
		d.ScanArgs(t, "topic", &topic)
		found, err := tc.admin.Topics.Assignments(tc.ctx, []string{topic}, nil)
		tc.must(err)
		var out []string
		for _, number := range slices.Sorted(maps.Keys(found[0].Partitions)) {
			out = append(out, fmt.Sprint(topic, "-", number, describeAssignment(found[0].Partitions[number])))
		}
		return strings.Join(out, "\n")
	case "allow-unclean":
		var topic string
		d.MaybeScanArgs(t, "topic", &topic)
		if topic != "" {
			data, err := zkmeta.EncodeConfig(map[string]string{"unclean.leader.election.enable": "true"})
			tc.must(err)
			_, err = tc.admin.Session().Do1(tc.ctx, 0, session.Set(zkmeta.TopicConfig(topic).Path(), data, session.AnyVersion))
			tc.must(err)
		} else {
			tc.settings.SetClusterDefaults(map[string]string{"unclean.leader.election.enable": "true"})
		}
		tc.controller.RetryElections()
		return "ok"
	}
	d.Fatalf(t, "no such command")
	return ""
}

func (s *scenario) reassign(t *testing.T, d *datadriven.TestData) string {
	var requests []Reassignment
	for _, tp := range partitionsArg(d) {
		r := Reassignment{TopicPartition: tp, KeepFactor: d.HasArg("keep-factor")}
		if d.HasArg("replicas") {
			r.Replicas = append([]int32{}, idsArg(t, d, "replicas")...)
		}
		requests = append(requests, r)
	}
	ctx, cancel := context.WithTimeout(s.cluster.ctx, time.Minute)
	defer cancel()
	errs, err := s.cluster.controller.Reassign(ctx, requests)
	if err != nil {
		return codeName(err)
	}
	var out []string
	for i, err := range errs {
		out = append(out, fmt.Sprintf("%v %v", requests[i].TopicPartition, err))
	}
	if ctx.Err() != nil {
		out = append(out, "after a minute")
	}
	return strings.Join(out, "\n")
}

func describeAssignment(a zkmeta.ReplicaAssignment) string {
	text := " " + joinIDs(a.Replicas)
	if a.Reassigning() {
		text += fmt.Sprintf(" adding=%s removing=%s", joinIDs(a.Adding), joinIDs(a.Removing))
	}
	return text
}

func (s *scenario) alterPartition(t *testing.T, d *datadriven.TestData) string {
	tc := s.cluster
	var broker int32
	d.ScanArgs(t, "broker", &broker)
	tps := partitionsArg(d)
	var changes []ISRChange
	for _, tp := range tps {
		c := ISRChange{Topic: tp.Topic, Partition: tp.Partition, ISR: idsArg(t, d, "isr"), Recovering: d.HasArg("recovering")}
		d.ScanArgs(t, "epoch", &c.LeaderEpoch)
		d.ScanArgs(t, "zv", &c.PartitionEpoch)
		if d.HasArg("by-id") {
			c.Topic = ""
			found, err := tc.admin.Topics.Assignments(tc.ctx, []string{tp.Topic}, nil)
			tc.must(err)
			c.TopicID = found[0].ID
		}
		changes = append(changes, c)
	}
	results, err := tc.controller.AlterPartition(tc.ctx, broker, s.brokerEpoch(t, d, broker), changes)
	if err != nil {
		return codeName(err)
	}
	var out []string
	for i, r := range results {
		if r.Err != nil {
			out = append(out, fmt.Sprintf("%v %s", tps[i], codeName(r.Err)))
		} else {
			out = append(out, fmt.Sprintf("%v %s zv=%d", tps[i], describeState(r.State), r.PartitionEpoch))
		}
	}
	return strings.Join(out, "\n")
}

// brokerEpoch returns the broker epoch of the latest registration, plus the argument
// broker-epoch.
func (s *scenario) brokerEpoch(t *testing.T, d *datadriven.TestData, id int32) int64 {
	if d.HasArg("any-epoch") {
		return AnyBrokerEpoch
	}
	var off int64
	d.MaybeScanArgs(t, "broker-epoch", &off)
	return s.cluster.fakes.epochOf(id) + off
}

func codeName(err error) string {
	var known *kerr.Error
	if errors.As(err, &known) {
		return known.Message
	}
	return err.Error()
}

// partitionsArg reads "partitions=(a-0,b-1)".
func partitionsArg(d *datadriven.TestData) []protocol.TopicPartition {
	var tps []protocol.TopicPartition
	for _, arg := range d.CmdArgs {
		if arg.Key == "partitions" {
			for _, name := range arg.Vals {
				tp, _ := protocol.ParseTopicPartitionDir(name)
				tps = append(tps, tp)
			}
		}
	}
	return tps
}

package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// beforeDedup is a release whose relay topics do not know relay.dedup.id.
const beforeDedup = "eba2bc71"

// TestRelayDropsDuplicates kills the leader of a relay partition that remembers ids. Then the leader comes back as
// a release that does not know them, and leads the partition with and without the setting.
func TestRelayDropsDuplicates(t *testing.T) {
	t.Parallel()
	earlier := harness.Earlier(t, beforeDedup)
	v := startRelayVisit(t)
	once := func(value, id string, headers ...string) *kgo.Record {
		return relayRecord("in", 0, "out", []byte(value), append(headers, "relay.dedup.id="+id)...)
	}
	if message, err := v.alterWindow(kadm.SetConfig, "3600000"); err != nil {
		t.Fatal(err, message)
	}
	for _, leader := range []int32{1, 2} {
		v.lead("in", leader)
		upTo(time.Minute).Until(t, "the leader has the setting", func() bool {
			return v.client.ProduceSync(within(t, time.Minute), once("a", "a")).FirstErr() == nil
		})
	}
	v.send(once("e", "e"), once("e in one batch", "e"), once("b", "b", "relay.action=half", "relay.id=b"))
	awaitRelay(t, v.brokers[1:2], "in", 1, "e is passed on", func(r relayReport) bool { return r.Undecided == 1 && r.Ready+r.Unread == 0 })

	v.guest.Kill()
	conn, registration := dialRegistration(t, v.guest)
	defer conn.Close()
	upTo(time.Minute).Until(t, "broker 1 leads", func() bool {
		_ = conn.Delete(registration, -1) // as the end of its long session would
		return len(relayReports(t.Context(), v.brokers[0], "in")) == 1
	})
	v.send(once("a after the kill", "a"), once("e after the kill", "e"), once("c", "c"))
	v.awaitPending(1, 0)
	v.want("out", "a", "c", "e")

	v.guest.UseBinary(earlier)
	v.guest.Start()
	if message, err := v.alterWindow(kadm.SetConfig, "7200000"); !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(message, "relay.version 2") {
		t.Errorf("a new window beside the earlier release: %v: %s", err, message)
	}
	v.lead("in", 2)
	v.awaitPaused("dedup.window.ms")
	if err := v.client.ProduceSync(within(t, time.Minute), once("refused", "d")).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("the earlier release answers a record with %v", err)
	}
	v.lead("in", 1)
	v.send(once("c after the visit", "c"), once("d", "d"))
	v.awaitPending(1, 0)

	v.lead("in", 2)
	if message, err := v.alterWindow(kadm.DeleteConfig, ""); err != nil {
		t.Fatal(err, message)
	}
	v.awaitPaused("a later release")
	v.send(v.action("commit", "b"), v.to("out", "stored"))
	v.lead("in", 1)
	v.awaitPending(0, 0)
	v.want("out", "a", "b", "c", "d", "e", "stored")
	if failed := ends(t, v.client, "failed")[0]; failed != 0 {
		t.Errorf("%d records have failed", failed)
	}
}

func (v *relayVisit) alterWindow(op kadm.IncrementalOp, ms string) (message string, err error) {
	v.t.Helper()
	change := []kadm.AlterConfig{{Op: op, Name: "gracchus.relay.dedup.window.ms", Value: &ms}}
	results, err := kadm.NewClient(v.brokers[0]).AlterTopicConfigs(within(v.t, time.Minute), change, "in")
	if err != nil {
		v.t.Fatal(err)
	}
	return results[0].ErrMessage, results[0].Err
}

// awaitPaused waits until the guest has paused the relay partition for a reason.
func (v *relayVisit) awaitPaused(reason string) {
	v.t.Helper()
	upTo(time.Minute).Until(v.t, "the guest names "+reason, func() bool {
		reports := relayReports(v.t.Context(), v.brokers[1], "in")
		return len(reports) == 1 && reports[0].State == "paused" && strings.Contains(reports[0].Error, reason)
	})
}

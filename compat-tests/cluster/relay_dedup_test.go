package cluster

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestRelayDropsDuplicates kills the leader of a relay partition that remembers ids. The next leader must know them, and
// so must the first one when it is back.
func TestRelayDropsDuplicates(t *testing.T) {
	t.Parallel()
	v := startRelayVisit(t)
	once := func(value, id string, headers ...string) *kgo.Record {
		return relayRecord("in", 0, "out", []byte(value), append(headers, "relay.dedup.id="+id)...)
	}
	v.setWindow("3600000")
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

	v.guest.Start()
	v.lead("in", 2)
	v.send(once("c after the return", "c"), once("d", "d"), v.action("commit", "b"))
	v.lead("in", 1)
	v.awaitPending(0, 0)
	v.want("out", "a", "b", "c", "d", "e")
	if failed := ends(t, v.client, "failed")[0]; failed != 0 {
		t.Errorf("%d records have failed", failed)
	}
}

func (v *relayVisit) setWindow(ms string) {
	v.t.Helper()
	change := []kadm.AlterConfig{{Name: "gracchus.relay.dedup.window.ms", Value: &ms}}
	results, err := kadm.NewClient(v.brokers[0]).AlterTopicConfigs(within(v.t, time.Minute), change, "in")
	require(v.t, "set the window", err)
	require(v.t, "set the window: "+results[0].ErrMessage, results[0].Err)
}

package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// A change has its effect when the client gets the response, even if the broker is slow to apply changes.
func TestChangesApplyBeforeTheResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		b.Parts().Configs.OnBrokerChange(func() { time.Sleep(100 * time.Millisecond) })
		busy := func() { b.Parts().Configs.Watcher().ReloadAll() }

		for _, id := range []string{"", "1"} {
			for _, threads := range []string{"2", "3"} {
				busy()
				if got := simulator.AlterBrokerConfig(t, c, id, "log.cleaner.threads", threads, kmsg.IncrementalAlterConfigOpSet); got != "" {
					t.Error(got)
				}
				if got := fmt.Sprint(b.Parts().Settings.Broker().Cleaner.Threads); got != threads {
					t.Errorf("broker %q has %s threads, want %s", id, got, threads)
				}
			}
		}

		busy()
		alterTopic := kmsg.NewPtrAlterConfigsRequest()
		topic := kmsg.NewAlterConfigsRequestResource()
		topic.ResourceType, topic.ResourceName = kmsg.ConfigResourceTypeTopic, "t"
		topic.Configs = []kmsg.AlterConfigsRequestResourceConfig{{Name: "max.message.bytes", Value: kmsg.StringPtr("123")}}
		alterTopic.Resources = append(alterTopic.Resources, topic)
		if resp, err := alterTopic.RequestWith(t.Context(), c); err != nil || resp.Resources[0].ErrorCode != 0 {
			t.Fatalf("%v, %+v", err, resp)
		}
		for _, log := range b.Parts().Store.Logs() {
			if got := log.Config().MaxMessageBytes; got != 123 {
				t.Errorf("the topic accepts messages of %d bytes, want 123", got)
			}
		}

		busy()
		setQuotas(t, c, "user=alice", map[string]float64{"producer_byte_rate": 5})
		if !b.Parts().Configs.Quotas().Clients.Limited(quota.Produce) {
			t.Error("the quota does not apply")
		}

		busy()
		alterUser := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		user := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		user.Name, user.Mechanism, user.Iterations, user.Salt, user.SaltedPassword = "alice", int8(scram.SHA256), scram.MinIterations, []byte("salt"), []byte("salted")
		alterUser.Upsertions = append(alterUser.Upsertions, user)
		if resp, err := alterUser.RequestWith(t.Context(), c); err != nil || resp.Results[0].ErrorCode != 0 {
			t.Fatalf("%v, %+v", err, resp)
		}
		login := scram.NewServer(scram.ServerConfig{Mechanism: scram.SHA256, Users: b.Parts().Configs.Users()})
		if challenge, _, err := login.Step([]byte("n,,n=alice,r=nonce")); err != nil || !strings.Contains(string(challenge), ",s=c2FsdA==,") {
			t.Errorf("the user is asked for another password: %s, %v", challenge, err)
		}
	})
}

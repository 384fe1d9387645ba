package cli

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/connect"
)

// afterMetadata runs between a Metadata response and its use.
type afterMetadata func()

func (f afterMetadata) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if kmsg.Key(key) == kmsg.Metadata {
		f()
	}
}

// The first broker that is asked does not know the new topic yet. The client must not keep that response.
func TestAwaitLeavesCurrentMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		create := sync.OnceFunc(func() {
			expect(t, "created topic jobs with 1 partition and 1 replica\n", "", "topic", "create", "jobs")
		})
		kc, err := newClient(kgo.SeedBrokers(firstBroker), kgo.MetadataMinAge(5*time.Minute), kgo.WithHooks(afterMetadata(create)))
		if err != nil {
			t.Fatal(err)
		}
		defer kc.Close()
		cl := connect.Cluster{Client: &client.Client{Client: kc}, Admin: kadm.NewClient(kc)}
		newtopic.Await(t.Context(), cl.Client.Client, []string{"jobs"})
		if topics, err := cl.Admin.ListTopics(t.Context(), "jobs"); err != nil || topics.Error() != nil {
			t.Errorf("the client does not know the topic: errors %v, %v", err, topics.Error())
		}
	})
}

package integration

import (
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

func TestActionPausesAndResumesAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1"))
		o.createQueue()
		const page = "/queue?id=workers"
		o.open("/actions/pause?id=missing").says(404)
		o.open(page).says(200, "Prefetch As the client asks Order None Topic priority None Time to live No limit", "Lock 30 s")
		o.must(nil, admin.GroupResource("workers").Alter(t.Context(), o.client, []admin.Property{
			{Name: groupconfig.Prefetch, Value: "auto"}, {Name: groupconfig.Order, Value: "key"}, {Name: groupconfig.Lock, Value: "session"},
			{Name: groupconfig.TopicPriority, Value: "urgent,jobs"}, {Name: groupconfig.MessageTTL, Value: "2592000000"},
		}, nil))
		paused := o.open(page).says(200, "Prefetch Automatic Order By key Topic priority urgent, jobs Time to live 30 days", "Lock While the worker lives").
			click("Pause").submit().says(200, "The queue is paused").click("Show the queue").says(200, "State Paused")
		o.open("/queues").says(200, "workers Paused")
		paused.click("Resume").submit().says(200, "The queue is resumed").click("Show the queue").says(200, "State No workers")
		// A form without a plan acts at once.
		o.open("/actions/pause?id=workers").submit("plan", "").says(200, "The queue is paused")
		o.logged("action=pause-queue", "action=resume-queue")
	})
}

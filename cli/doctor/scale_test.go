package doctor

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
)

// examineMock returns the sentences about what is fine.
func examineMock(t *testing.T, mock *admintest.Cluster) []string {
	t.Cleanup(mock.Stop)
	if err := mock.Start(); err != nil {
		t.Fatal(err)
	}
	return examine(t, mock.Address(), nil).Good
}

// The timeouts of silent brokers must not add up. Here no broker but the first responds until all have got a request.
func TestAllBrokersAreVisitedAtOnce(t *testing.T) {
	t.Parallel()
	const brokers = 40
	allAsked, release := context.WithCancel(t.Context())
	defer release()
	var asked sync.Map
	var count atomic.Int32
	mock := &admintest.Cluster{Size: admintest.Size{Brokers: brokers}, Hook: func(broker int, _ kmsg.Request) {
		_, again := asked.LoadOrStore(broker, true)
		if !again && count.Add(1) == brokers {
			release()
		}
		if broker > 0 {
			<-allAsked.Done()
		}
	}}
	good := examineMock(t, mock)
	if !slices.Contains(good, "Clients reach 40 brokers at the addresses that the cluster gives them.") {
		t.Errorf("the report has %q", good)
	}
}

// Many topics need many requests. If they went to any broker, each silent one would delay the report again.
func TestSettingsOfTopicsComeFromTheFirstServer(t *testing.T) {
	t.Parallel()
	var requests [3]atomic.Int32
	examineMock(t, &admintest.Cluster{
		Size: admintest.Size{Brokers: len(requests), Topics: 3000, PartitionsPerTopic: 1},
		Hook: func(broker int, req kmsg.Request) {
			describe, ok := req.(*kmsg.DescribeConfigsRequest)
			if ok && slices.Contains(describe.Resources[0].ConfigNames, "min.insync.replicas") {
				requests[broker].Add(1)
			}
		},
	})
	if first, others := requests[0].Load(), requests[1].Load()+requests[2].Load(); first < 3 || others > 0 {
		t.Errorf("the first server has got %d requests, and the others %d", first, others)
	}
}

package simulator

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// deletedOffsets are groups without members, with the committed offsets that must remain. Some offsets
// of the first group are deleted and committed again. The second group is deleted.
var deletedOffsets = []struct {
	group string
	want  [MainPartitionCount]int64
}{
	{"some", [MainPartitionCount]int64{-1, 1, 2}},
	{"all", [MainPartitionCount]int64{-1, -1, -1}},
}

// DeleteOffsets commits and deletes offsets, so that CheckDeletedOffsets can later see whether faults bring them back. Call it while
// there are no faults. It returns false if a coordinator does not respond.
func (c *Cluster) DeleteOffsets() bool {
	ok := true
	for _, d := range deletedOffsets {
		ok = ok && c.done(d.group, commits(d.group, 1, 0, 1, 2))
	}
	some := kmsg.NewPtrOffsetDeleteRequest()
	some.Group = "some"
	topic := kmsg.NewOffsetDeleteRequestTopic()
	topic.Topic = MainTopic
	for _, p := range []int32{0, 2} {
		partition := kmsg.NewOffsetDeleteRequestTopicPartition()
		partition.Partition = p
		topic.Partitions = append(topic.Partitions, partition)
	}
	some.Topics = append(some.Topics, topic)
	all := kmsg.NewPtrDeleteGroupsRequest()
	all.Groups = []string{"all"}
	ok = ok && c.done("some", some) && c.done("some", commits("some", 2, 2)) && c.done("all", all)
	time.Sleep(time.Second) // as in Kafka, the response does not wait until the followers have the tombstones
	return ok && c.CheckDeletedOffsets()
}

// commits returns a commit without a group member.
func commits(group string, offset int64, partitions ...int32) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation = group, -1
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = MainTopic
	for _, p := range partitions {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset = p, offset
		topic.Partitions = append(topic.Partitions, partition)
	}
	req.Topics = append(req.Topics, topic)
	return req
}

// CheckDeletedOffsets checks that no offset is back that DeleteOffsets has deleted, and that the others are still there.
func (c *Cluster) CheckDeletedOffsets() bool {
	for _, d := range deletedOffsets {
		var got [MainPartitionCount]int64
		if !c.asked(d.group, offsetFetch(d.group), func(resp kmsg.Response) {
			for _, p := range resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions {
				got[p.Partition] = p.Offset
			}
		}) {
			return false
		}
		if got != d.want {
			c.Violation("group %q has committed %v, and should have %v", d.group, got, d.want)
		}
	}
	return true
}

// done is like asked, but ignores the content of the response.
func (c *Cluster) done(group string, req kmsg.Request) bool {
	return c.asked(group, req, func(kmsg.Response) {})
}

// asked asks the coordinator of a group until it responds without an error.
func (c *Cluster) asked(group string, req kmsg.Request, response func(kmsg.Response)) bool {
	w := c.NewWire()
	defer w.Close()
	return c.Within(15*time.Second, fmt.Sprintf("%s of group %q", kmsg.Key(req.Key()).Name(), group), func() bool {
		coordinator, err := w.coordinator(1, group)
		if err != nil {
			return false
		}
		resp, err := w.Ask(coordinator, req, offsetVersions[kmsg.Key(req.Key())], 2*time.Second)
		if err != nil || firstError(resp) != nil {
			return false
		}
		response(resp)
		return true
	})
}

var offsetVersions = map[kmsg.Key]int16{
	kmsg.OffsetCommit: offsetCommitVersion,
	kmsg.OffsetFetch:  offsetFetchVersion,
	kmsg.OffsetDelete: offsetDeleteVersion,
	kmsg.DeleteGroups: deleteGroupsVersion,
}

func firstError(resp kmsg.Response) error {
	var codes []int16
	switch resp := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, p := range resp.Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
	case *kmsg.OffsetDeleteResponse:
		codes = append(codes, resp.ErrorCode)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				codes = append(codes, p.ErrorCode)
			}
		}
	case *kmsg.DeleteGroupsResponse:
		codes = append(codes, resp.Groups[0].ErrorCode)
	case *kmsg.OffsetFetchResponse:
		return fetchError(resp)
	}
	for _, code := range codes {
		if err := kerr.ErrorForCode(code); err != nil {
			return err
		}
	}
	return nil
}

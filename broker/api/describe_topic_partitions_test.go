package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// There are many more topics than a page has.
func TestPagesHaveAllTopicsInOrder(t *testing.T) {
	w := newWorld(t)
	var want []string
	for i := range 40 {
		name := fmt.Sprintf("t%02d", i)
		w.assign(name, 1, 2, 0, []int32{2})
		want = append(want, name)
	}
	// The first topic has no partition from this cursor on.
	req := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 3, Cursor: &kmsg.DescribeTopicPartitionsRequestCursor{Topic: "t00", Partition: 1}}
	var got []string
	for req.Cursor != nil {
		resp := call[*kmsg.DescribeTopicPartitionsResponse](w, 0, req)
		for _, topic := range resp.Topics {
			got = append(got, *topic.Topic)
		}
		req.Cursor = (*kmsg.DescribeTopicPartitionsRequestCursor)(resp.NextCursor)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages have %v, want %v", got, want)
	}
}

package api

import (
	"encoding/base64"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share"
)

// FuzzShareRequest compares the decoder with kmsg. The seeds are frames of franz-go 1.22.2 in base64, whole
// and cut off.
func FuzzShareRequest(f *testing.F) {
	recorded, err := os.ReadFile("testdata/franz-go-share-requests.txt")
	if err != nil {
		f.Fatal(err)
	}
	for _, line := range strings.Fields(string(recorded)) {
		frame, _ := base64.StdEncoding.DecodeString(line)
		h, body, err := protocol.ParseRequestHeader(frame)
		if err == nil {
			err = new(shareRequest).decode(h.Key == protocol.ShareFetch, h.Version, body)
		}
		if err != nil {
			f.Fatal(err)
		}
		for n := len(body); n > 0; n -= 13 {
			f.Add(h.Key == protocol.ShareFetch, h.Version == 2, body[:n])
		}
	}
	f.Fuzz(func(t *testing.T, fetch, second bool, body []byte) {
		version := int16(1)
		if second {
			version = 2
		}
		var got shareRequest
		if got.decode(fetch, version, body) != nil {
			return
		}
		var want []share.PartitionRequest
		add := func(topic protocol.TopicID, partition int32) {
			want = append(want, share.PartitionRequest{PartitionID: share.PartitionID{Topic: topic, Partition: partition}})
		}
		addAck := func(first, last int64, types []int8) {
			a := share.Ack{Range: share.Range{First: first, Last: last}}
			for _, t := range types {
				a.Types = append(a.Types, byte(t))
			}
			want[len(want)-1].Acks = append(want[len(want)-1].Acks, a)
		}
		var err error
		var same bool
		if fetch {
			req := kmsg.ShareFetchRequest{Version: version}
			err = req.ReadFrom(body)
			same = req.ShareSessionEpoch == got.Epoch && req.IsRenewAck == got.Renew && req.MaxRecords == got.Limits.MaxRecords && req.BatchSize == got.Limits.BatchSize
			for _, topic := range req.Topics {
				for _, p := range topic.Partitions {
					add(topic.TopicID, p.Partition)
					for _, a := range p.AcknowledgementBatches {
						addAck(a.FirstOffset, a.LastOffset, a.AcknowledgeTypes)
					}
				}
			}
		} else {
			req := kmsg.ShareAcknowledgeRequest{Version: version}
			err = req.ReadFrom(body)
			same = req.ShareSessionEpoch == got.Epoch && req.IsRenewAck == got.Renew
			for _, topic := range req.Topics {
				for _, p := range topic.Partitions {
					add(topic.TopicID, p.Partition)
					for _, a := range p.AcknowledgementBatches {
						addAck(a.FirstOffset, a.LastOffset, a.AcknowledgeTypes)
					}
				}
			}
		}
		sameAck := func(a, b share.Ack) bool { return a.Range == b.Range && slices.Equal(a.Types, b.Types) }
		if err != nil || !same || !slices.EqualFunc(got.Partitions, want, func(a, b share.PartitionRequest) bool {
			return a.PartitionID == b.PartitionID && slices.EqualFunc(a.Acks, b.Acks, sameAck)
		}) {
			t.Fatalf("decoded %+v, but kmsg has %+v: %v", got, want, err)
		}
	})
}

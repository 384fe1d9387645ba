package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/storage"
)

func (h *replicaHandlers) describeLogDirs(
	_ context.Context, r *server.Request, req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse,
) error {
	if err := clusterError(r, acl.Describe); err != nil {
		resp.ErrorCode = h.codes.of(err) // versions before 3 have no error code, and get only an empty list
		return nil
	}
	wanted := func(protocol.TopicPartition) bool { return true }
	if req.Topics != nil { // null requests all partitions
		named := map[protocol.TopicPartition]bool{}
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				named[protocol.TopicPartition{Topic: t.Topic, Partition: p}] = true
			}
		}
		wanted = func(tp protocol.TopicPartition) bool { return named[tp] }
	}
	dirs := h.store.Dirs()
	ends := currentEnds(dirs)
	for _, d := range dirs {
		out := kmsg.NewDescribeLogDirsResponseDir()
		out.Dir = d.Path
		if d.Err != nil {
			out.ErrorCode = h.codes.of(d.Err)
			resp.Dirs = append(resp.Dirs, out)
			continue
		}
		out.TotalBytes = d.Total
		out.UsableBytes = d.Usable
		for _, p := range d.Partitions { // sorted by name, so that partitions of a topic are adjacent
			if !wanted(p.Partition) {
				continue
			}
			if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != p.Partition.Topic {
				out.Topics = append(out.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: p.Partition.Topic})
			}
			q := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: p.Partition.Partition, Size: p.Size, IsFuture: p.Future}
			if p.Future { // its lag is how far it is behind the current log
				q.OffsetLag = -1 // unknown
				if end, known := ends[p.Partition]; known {
					q.OffsetLag = max(end-p.EndOffset, 0)
				}
			}
			t := &out.Topics[len(out.Topics)-1]
			t.Partitions = append(t.Partitions, q)
		}
		resp.Dirs = append(resp.Dirs, out)
	}
	return nil
}

// currentEnds returns the end offsets of the logs that are in use, which are all but the future ones.
func currentEnds(dirs []storage.DirInfo) map[protocol.TopicPartition]int64 {
	ends := map[protocol.TopicPartition]int64{}
	for _, d := range dirs {
		for _, p := range d.Partitions {
			if !p.Future {
				ends[p.Partition] = p.EndOffset
			}
		}
	}
	return ends
}

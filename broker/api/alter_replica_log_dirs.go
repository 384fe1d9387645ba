package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// alterReplicaLogDirs moves partitions of this broker to other log directories (KIP-113). The
// response says whether the moves have begun.
func (h *replicaHandlers) alterReplicaLogDirs(
	_ context.Context, r *server.Request, req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse,
) error {
	refusal := clusterError(r, acl.Alter)
	// A request may name a partition under several directories. As in Kafka, the last one counts.
	targets := map[protocol.TopicPartition]string{}
	var order []protocol.TopicPartition // each partition once, in the order of the request
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				tp := protocol.TopicPartition{Topic: t.Topic, Partition: p}
				if _, twice := targets[tp]; !twice {
					order = append(order, tp)
				}
				targets[tp] = d.Dir
			}
		}
	}
	places := map[string]int{}
	for _, tp := range order {
		err := refusal
		if err == nil {
			err = h.replicas.MoveToDir(tp, targets[tp])
		}
		t := protocol.TopicEntry(&resp.Topics, places, tp.Topic, func() kmsg.AlterReplicaLogDirsResponseTopic {
			return kmsg.AlterReplicaLogDirsResponseTopic{Topic: tp.Topic}
		})
		t.Partitions = append(t.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: tp.Partition, ErrorCode: h.codes.of(err)})
	}
	return nil
}

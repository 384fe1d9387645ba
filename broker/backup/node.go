package backup

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Node is a znode.
type Node struct {
	Path string
	Data []byte // nil and empty data are different
	Stat session.Stat
}

func compareNodes(a, b Node) int { return cmp.Compare(a.Path, b.Path) }

// topLevelPaths lists the znodes of a cluster that lie directly below its root. Others in the same place, such as
// /zookeeper, belong to other programs.
var topLevelPaths = []string{
	"/admin", "/brokers", "/cluster", "/config", "/consumers", zkmeta.ControllerPath, zkmeta.ControllerEpochPath, "/delegation_token",
	zkmeta.FeaturePath, "/isr_change_notification", "/kafka-acl", "/kafka-acl-changes", "/kafka-acl-extended", "/kafka-acl-extended-changes",
	zkmeta.ProducerIDBlockPath, "/log_dir_event_notification", "/migration", review.Path, zkmeta.RemoteDeletionsPath, zkmeta.LossesPath,
	zkmeta.AdmissionsPath, zkmeta.GenerationsPath,
}

func parseTopicPath(path string) (string, bool) {
	name, ok := strings.CutPrefix(path, zkmeta.TopicsPath+"/")
	return name, ok && !strings.Contains(name, "/")
}

// owningTopic returns the topic to which a node below /brokers/topics or /config/topics belongs.
func owningTopic(path string) (string, bool) {
	for _, parent := range []string{zkmeta.TopicsPath, zkmeta.EntityTypePath(zkmeta.TopicEntities)} {
		if below, ok := strings.CutPrefix(path, parent+"/"); ok {
			name, _, _ := strings.Cut(below, "/")
			return name, true
		}
	}
	return "", false
}

// statePartition parses the path of a partition's state, /brokers/topics/TOPIC/partitions/N/state. ok is false for other paths.
func statePartition(path string) (tp protocol.TopicPartition, ok bool) {
	below, ok := strings.CutPrefix(path, zkmeta.TopicsPath+"/")
	if !ok || !strings.HasSuffix(below, "/state") {
		return tp, false
	}
	parts := strings.Split(below, "/")
	if len(parts) != 4 || parts[1] != "partitions" {
		return tp, false
	}
	number, err := strconv.ParseInt(parts[2], 10, 32)
	return protocol.TopicPartition{Topic: parts[0], Partition: int32(number)}, err == nil
}

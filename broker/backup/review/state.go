package review

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// The znodes of a review. Kafka ignores them.
const (
	// Path has the time of the restore. Every change that matters to brokers is followed by a write of this
	// znode, so brokers need not watch the znodes below it.
	Path = "/gracchus_restore"
	// TopicsPath has a [Topic] for each topic that was restored from a backup, or rebuilt from the log directories.
	TopicsPath = Path + "/topics"
	// ReportsPath has a [Report] for each topic and broker with a difference.
	ReportsPath = Path + "/reports"
	// BrokersPath has an empty znode for each broker that has compared all of its logs.
	BrokersPath = Path + "/brokers"
)

// EpochMargin is how far above the highest known epoch a restored cluster continues. Elections after the
// backup have raised the epochs, and brokers and clients ignore controllers and leaders with a lower one.
// A million is one election each second for eleven days.
const EpochMargin = 1_000_000

// TopicPath returns the znode of a [Topic].
func TopicPath(topic string) string { return TopicsPath + "/" + topic }

// ReportPath returns the znode of a [Report].
func ReportPath(topic string, broker int32) string {
	return fmt.Sprintf("%s/%s@%d", ReportsPath, topic, broker)
}

// BrokerPath returns the znode which says that a broker has compared its logs.
func BrokerPath(broker int32) string { return fmt.Sprintf("%s/%d", BrokersPath, broker) }

// Root is the content of [Path].
type Root struct {
	Restored time.Time `json:"restored"`
}

// Report says how the logs of one topic on one broker differ from the restored state.
type Report struct {
	Strays map[int32]Reason `json:"strays,omitempty"` // by partition
	// Discard means that the operator has given up these stray logs. The broker deletes them.
	Discard bool `json:"discard,omitempty"`
	// Missing has the partitions of which the broker is a replica and had no log, each with all of its
	// replicas. They belong to the topic with TopicID.
	Missing map[int32][]int32 `json:"missing,omitempty"`
	TopicID string            `json:"topic_id,omitempty"`
}

// IsEmpty reports whether there is no difference.
func (r Report) IsEmpty() bool { return len(r.Strays)+len(r.Missing) == 0 }

// Reason says why a log is a stray log.
type Reason string

// The reasons.
const (
	UnknownTopic Reason = "unknown-topic" // ZooKeeper does not have its topic
	OtherID      Reason = "other-id"      // ZooKeeper has another topic of this name
	Unassigned   Reason = "unassigned"    // the topic lacks the partition, or the broker is no replica of it
	NewerEpoch   Reason = "newer-epoch"   // it has a leader epoch above the restored one
	Diverged     Reason = "diverged"      // it has records from before the restore that the leader lacks
)

// Encode returns the data of a znode.
func Encode[T Root | Topic | Report](content T) []byte {
	data, err := json.Marshal(content)
	if err != nil {
		panic(err) // these types always have an encoding
	}
	return data
}

// State is a review. The zero value is that of a cluster that was never restored. A State does not change
// after it was read.
type State struct {
	Root
	Topics  map[string]Topic
	Reports map[string]map[int32]Report // by topic and broker
	Checked map[int32]bool              // the brokers that have compared all of their logs

	stats map[string]session.Stat // of each znode that was read, by path
	// After a restore, some topics and queues wait for the operator to give them settings. hasSettings says which of them have
	// settings by now. Settings are stored outside the review's znodes, and can change without a write of Path.
	hasSettings settingsPresence
	// problems returns what still waits for the operator (see Pending), as problems for "gracchus doctor". It is computed once,
	// because health checks ask for it often.
	problems func() []diagnose.Problem
}

// Exists reports whether the cluster has a review.
func (s *State) Exists() bool {
	_, ok := s.stats[Path]
	return ok
}

// Add adds a znode to the state. It ignores znodes that are no part of a review.
func (s *State) Add(path string, data []byte, stat session.Stat) (err error) {
	if s.stats == nil {
		s.Topics = map[string]Topic{}
		s.Reports = map[string]map[int32]Report{}
		s.Checked = map[int32]bool{}
		s.stats = map[string]session.Stat{}
	}
	slash := strings.LastIndexByte(path, '/')
	parent := path[:max(slash, 0)]
	name := path[slash+1:]
	switch {
	case path == Path:
		err = json.Unmarshal(data, &s.Root)
	case parent == TopicsPath:
		var t Topic
		err = json.Unmarshal(data, &t)
		s.Topics[name] = t
	case parent == ReportsPath:
		var r Report
		topic, broker, _ := strings.Cut(name, "@")
		id, badID := strconv.ParseInt(broker, 10, 32)
		err = errors.Join(badID, json.Unmarshal(data, &r))
		if s.Reports[topic] == nil {
			s.Reports[topic] = map[int32]Report{}
		}
		s.Reports[topic][int32(id)] = r
	case parent == BrokersPath:
		var id int64
		id, err = strconv.ParseInt(name, 10, 32)
		s.Checked[int32(id)] = true
	default:
		return nil
	}
	if err != nil {
		return fmt.Errorf("the znode %s, which gracchus restore has written, is damaged (%w): repeat the restore", path, err)
	}
	s.stats[path] = stat
	return nil
}

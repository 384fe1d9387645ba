package replicastatus

import "slices"

// The names of the controller's reports on the deletions of topics. Both have the type Deletions.
const (
	DeletionsName = "gracchus.deletions"
	// ReleasePrefix, followed by a broker's id, is a command. The deletions go on without that broker if it is down, or has deleted
	// its replicas. The report has the state afterwards.
	ReleasePrefix = "gracchus.deletions.without."
)

// Deletions is the controller's report on the topics that are being deleted. The metadata no longer has them.
type Deletions struct {
	Denied bool       `json:"denied,omitempty"` // the sender lacks the right
	Error  string     `json:"error,omitempty"`  // why there is no result, for example because the broker is not the controller
	Topics []Deletion `json:"topics,omitempty"`
}

// Deletion is a topic that is being deleted. Its name stays taken until all its replicas are deleted. The lists are sorted.
type Deletion struct {
	Topic string `json:"topic"`
	// Brokers are those in the topic's assignment. A new controller waits for each again, even if it has deleted its replicas.
	Brokers []int32 `json:"brokers"`
	// The deletion waits for these brokers. Those in Stuck run, but have failed to delete a replica, or take very long.
	Down  []int32 `json:"down,omitempty"`
	Stuck []int32 `json:"stuck,omitempty"`
}

// Needs reports whether the deletion depends on a broker, now or under a later controller.
func (d Deletion) Needs(broker int32) bool { return slices.Contains(d.Brokers, broker) }

package mirrorstatus

// This file describes the topics of a Kafka Streams application at the source, as the topology of its streams group names them,
// and whether they are copied.

// TopicRole says what a streams group uses a topic for.
type TopicRole string

// The roles. There is none for output, because a topology does not name the topics to which the application writes its results.
const (
	Input       TopicRole = "input"
	Changelog   TopicRole = "changelog"
	Repartition TopicRole = "repartition"
)

// StreamsTopic is a topic of the source that the topology of a streams group names.
type StreamsTopic struct {
	Name    string    `json:"name"`
	Role    TopicRole `json:"role"`
	State   string    `json:"state,omitempty"`   // the topic's mirror state in this cluster, whichever mirror it belongs to
	LeftOut bool      `json:"leftOut,omitempty"` // no mirror has copied the topic, and this mirror's pattern does not match it
}

// IsInternal reports whether the topic holds state of the application. Such a topic needs care in a mirror: its state fits only
// the input offsets that were committed together with it.
func (t StreamsTopic) IsInternal() bool { return t.Role != Input }

package sharestatus

// HeaderPrefix begins the names of the headers that a broker adds to a dead letter.
const HeaderPrefix = "__dlq.errors."

// The headers of a dead letter. All values are text. Topic, partition and offset are those of the original record.
const (
	HeaderTopic         = HeaderPrefix + "topic"
	HeaderPartition     = HeaderPrefix + "partition"
	HeaderOffset        = HeaderPrefix + "offset"
	HeaderGroup         = HeaderPrefix + "group"
	HeaderDeliveryCount = HeaderPrefix + "delivery.count"
	HeaderMessage       = HeaderPrefix + "message" // why the record became a dead letter
	// A share group can read a dead letter topic, so the original can be a dead letter itself. Only then these two headers exist.
	HeaderHops = HeaderPrefix + "hops" // how many dead letters came before this one, from 1 up
	HeaderPath = HeaderPrefix + "path" // the dead letter topics that the record has passed, separated by commas
)

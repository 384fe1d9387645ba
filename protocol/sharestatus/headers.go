package sharestatus

// HeaderPrefix begins the names of the headers that a broker adds to a dead letter.
const HeaderPrefix = "__dlq.errors."

// The headers of a dead letter. All values are text.
const (
	HeaderTopic         = HeaderPrefix + "topic"
	HeaderPartition     = HeaderPrefix + "partition"
	HeaderOffset        = HeaderPrefix + "offset"
	HeaderGroup         = HeaderPrefix + "group"
	HeaderDeliveryCount = HeaderPrefix + "delivery.count"
	HeaderMessage       = HeaderPrefix + "message" // why the record became a dead letter
	HeaderHops          = HeaderPrefix + "hops"    // only in a letter made from a letter, from 1 up
	HeaderPath          = HeaderPrefix + "path"    // with HeaderHops: the topics in which it has been a letter, with commas
)

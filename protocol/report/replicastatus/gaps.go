package replicastatus

// GapsName is the report on a topic that lists the gaps of each partition that the broker leads. It is a map from the partition's
// number to record.Gaps. These offsets have no records, so they do not count in a group's lag.
const GapsName = "gracchus.gaps"

// AskForGapsAt is the lag from which on it is worth asking for that report. Gaps are usually much larger.
const AskForGapsAt = 1000

package mirrorconfig

// HighestLevel is the level of the feature mirror.version that knows all states.
const HighestLevel int16 = 3

// OwnRetentionLevel is the level that keeps records by the retention of a mirror.
const OwnRetentionLevel int16 = 3

// Level returns the level of mirror.version that a broker needs to treat a topic in this state correctly.
func (s State) Level() int16 {
	switch s {
	case NoState, Promoted:
		return 0
	case Following, Stopping:
		return 1
	case Fenced, Discarding:
		return 2
	}
	return HighestLevel
}

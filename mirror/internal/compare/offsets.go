package compare

import (
	"math"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
)

// NoOffset stands for an offset that is missing.
var NoOffset = source.Offset{Offset: -1}

// Outdated is the last value while a topic is promoted. If it follows again, the source's offset replaces that of a drill.
var Outdated = source.Offset{Offset: math.MaxInt64}

// Offset decides on the committed offset of a group in one partition. It returns the value that follows from the source's,
// and whether to commit it. last is the value of the previous round.
//
// Only a change at the source lowers an offset. So a reset follows, and a group that has moved here is not set back.
func Offset(there, here, last source.Offset, highWatermark int64) (value source.Offset, commit bool) {
	value = there
	if there.Offset > highWatermark { // a consumer would be out of range, and skip records
		value.Offset, value.LeaderEpoch = highWatermark, -1
	}
	if here.Offset < 0 || last == NoOffset {
		return value, value.Offset > here.Offset
	}
	return value, value != last && value != here
}

package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// LastGapTag is an empty tagged field of a Fetch or ListOffsets request. Its sender also gets a gap that no record follows, which
// other clients do not see. Kafka skips the field.
const LastGapTag = 10_000

// AskForLastGap adds LastGapTag to the tagged fields of a request.
func AskForLastGap(tags *kmsg.Tags) { tags.Set(LastGapTag, nil) }

// WantsLastGap reports whether the tagged fields of a request have LastGapTag.
func WantsLastGap(tags *kmsg.Tags) (wants bool) {
	tags.Each(func(tag uint32, _ []byte) { wants = wants || tag == LastGapTag })
	return wants
}

package replica

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// chunkBytes is about how many bytes one step of the copy of a backlog has.
const chunkBytes = 1 << 20

// copyRule returns the rule for a copy that takes so many steps for one pause. A step may get less than a chunk, because
// batches stay whole.
// MaxPause is for disks and leaders that do not respond for a while. A copy with a throttle does not pause, because then
// only the administrator decides about the speed.
func copyRule(chunk int32, steps int) *pacing.Rule {
	return &pacing.Rule{StepBytes: int(chunk) / 2, Steps: steps, MaxPause: 100 * time.Millisecond}
}

// noteProducer is called when a leader or a follower in sync gets records. The broker's own topics do not count. Otherwise
// an upload would give way to its own metadata, and a consumer to its own commits.
func (s *shared) noteProducer(p *Partition) {
	if !p.internal && p.tp.Topic != remoteconfig.MetadataTopicName {
		s.producers.Note()
	}
}

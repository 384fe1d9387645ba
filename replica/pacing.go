package replica

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// chunkBytes is about how many bytes a copy of a backlog takes between two pauses.
const chunkBytes = 1 << 20

// copyRule returns the rule for a copy that asks for so many bytes at a time. It may get fewer, because batches stay whole.
// MaxPause is for disks and leaders that do not respond for a while. A copy with a throttle does not pause, because then
// only the administrator decides about the speed.
func copyRule(chunk int32) *pacing.Rule {
	return &pacing.Rule{StepBytes: int(chunk) / 2, MaxPause: 100 * time.Millisecond}
}

// noteProducer is called when a leader or a follower in sync gets records. The broker's own topics do not count. Otherwise
// an upload would give way to its own metadata, and a consumer to its own commits.
func (s *shared) noteProducer(p *Partition) {
	if !p.internal && p.tp.Topic != remoteconfig.MetadataTopicName {
		s.producers.Note()
	}
}

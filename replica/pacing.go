package replica

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// While producers are active, a replica that catches up or moves pauses from time to time, so that it does not slow them down.
// A throttled one does not use these pauses, because then the administrator alone decides the speed.

// chunkBytes is the usual size of a chunk: what a replica transfers at a time when it catches up, or moves to another log
// directory.
const chunkBytes = 1 << 20

// transferRule returns the rule for a transfer that pauses after chunksPerPause chunks of chunkSize bytes. Package pacing calls a chunk
// a "step". Batches are not divided, so a chunk can be smaller than chunkSize. Half of chunkSize therefore counts as a whole chunk.
//
// A pause lasts as long as a chunk took on average. MaxPause prevents a long pause after a disk or a leader has hung.
func transferRule(chunkSize int32, chunksPerPause int) *pacing.Rule {
	return &pacing.Rule{StepBytes: int(chunkSize) / 2, Steps: chunksPerPause, MaxPause: 100 * time.Millisecond}
}

// noteProducer records that producers are active, which makes background work pause. It is called when a leader or an
// in-sync follower gets records. The broker's own topics do not count. Otherwise an upload would pause for its own
// metadata, and a consumer for its own commits.
func (s *shared) noteProducer(p *Partition) {
	if !p.internal && p.tp.Topic != remoteconfig.MetadataTopicName {
		s.producers.Note()
	}
}

package commitlog

import "github.com/gracchus-mq/gracchus/config/mirrorconfig"

// forgetMirrored handles a clash of producer ids in a topic that a mirror has copied. Both clusters count their ids from 0, so
// a producer of this cluster may have the same id as a copied one. forgetMirrored removes the copied batches from that
// producer's state. The caller holds mu, and this replica leads.
//
// Followers, snapshots and recovery build the state from all batches of an id, and so bring the copied ones back. A leader
// therefore calls forgetMirrored before each use of a producer's state.
func (p *Producers) forgetMirrored(id int64) {
	if id < 0 || p.cfg.Load().MirrorState == "" {
		return // there is no producer id, or the topic belongs to no mirror
	}
	// With its first mirror, a cluster moves its new ids to a random range. Only the ids below oldProducerIDBound can clash.
	if p.oldProducerIDBound == nil || id >= p.oldProducerIDBound() {
		return
	}
	// Copied batches keep the leader epochs of their source, and this cluster keeps its own epochs far above those. So the
	// epochs tell where the copied batches end.
	own, _ := p.epochs.latest()
	lastCopied := mirrorconfig.LastCopiedEpoch(own.epoch)
	if lastCopied < 0 {
		return // the topic has never been a copy; it was a mirror's source, and its MirrorState only records the switch
	}
	// If retention has deleted all copied records, copiedEnd is the log start offset.
	_, copiedEnd := p.epochs.endOffset(lastCopied, p.offsets.end.Load())
	p.state.ForgetBefore(id, copiedEnd)
}

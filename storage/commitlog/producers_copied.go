package commitlog

import "github.com/gracchus-mq/gracchus/config/mirrorconfig"

// forgetCopied makes room for a producer of this cluster whose id a producer of a mirror's source may have had, too. Both
// clusters have counted from 0. The caller holds mu, and this replica leads.
//
// Followers, snapshots and recovery mix the states of both producers. So a leader calls this before each use of a state.
func (p *Producers) forgetCopied(id int64) {
	if id < 0 || p.cfg.Load().MirrorState == "" || p.oldProducers == nil || id >= p.oldProducers() {
		return
	}
	own, _ := p.epochs.latest()
	lastCopied := mirrorconfig.LastCopiedEpoch(own.epoch)
	if lastCopied < 0 {
		return // the topic is fenced, and has never been a copy
	}
	// If the copied records are deleted, this is the log start offset.
	_, copiedEnd := p.epochs.endOffset(lastCopied, p.offsets.end.Load())
	p.state.ForgetBefore(id, copiedEnd)
}

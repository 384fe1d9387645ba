package record

// SyncSequence marks a coordinator's batch that each replica syncs to its disk before it acknowledges the batch. It is the base
// sequence of a batch without a producer id, where that field has no other meaning.
const SyncSequence int32 = 1

// WantsSync reports whether the batch has the mark SyncSequence. It needs only the header.
func (b Batch) WantsSync() bool {
	return b.Magic() >= 2 && !b.HasProducerID() && b.BaseSequence() == SyncSequence
}

// AnyWantsSync reports whether a follower must sync one of the complete batches in data before it acknowledges them: a [Gap], a
// [SyncPoint], or in an internal topic any batch with the mark SyncSequence. In other topics, a client may have set that mark.
func AnyWantsSync(data []byte, isInternal bool) bool {
	for {
		entry, rest, err := NextEntry(data)
		if err != nil {
			return false
		}
		if entry.Magic() >= 2 && (entry.IsGap() || entry.IsSyncPoint() || isInternal && entry.WantsSync()) {
			return true
		}
		data = rest
	}
}

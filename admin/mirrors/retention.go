package mirrors

import (
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// OwnRetention reports whether the mirror's topics delete records by their own retention settings. Otherwise they delete the
// records below the log start offset of the source.
func (m *Mirror) OwnRetention() bool {
	return mirrorconfig.SetsRetention(m.Settings, mirrorconfig.ConfigPrefix)
}

// Expired returns the partitions in which the mirror's own retention has deleted records that the source still has.
func (m *Mirror) Expired() (all Obstacles) {
	if !m.OwnRetention() {
		return nil
	}
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			// The partition is being copied, and its log starts later than the source's.
			if p.State == mirrorstatus.Following && p.Start > p.SourceStart {
				all.add(t.partitionName(i), "the source has older records, which the mirror's own retention does not keep")
			}
		}
	}
	return all
}

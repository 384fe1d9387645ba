package light

import (
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Kind says as what the light brokers register. The controller chooses its requests by that.
type Kind string

const (
	LikeKafka    Kind = "like Kafka"
	LikeGracchus Kind = "like Gracchus"
)

func (k Kind) Features() map[string]zkmeta.FeatureRange {
	ranges := map[string]zkmeta.FeatureRange{}
	if k == LikeGracchus {
		for _, r := range feature.Supported() {
			ranges[r.Name] = zkmeta.FeatureRange{Min: r.Min, Max: r.Max}
		}
	}
	return ranges
}

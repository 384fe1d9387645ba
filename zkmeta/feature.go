package zkmeta

import (
	"encoding/json"
	"errors"
	"fmt"
)

// FeaturePath holds the finalized features of the cluster (KIP-584).
const FeaturePath = "/feature"

// Feature is the content of /feature. The node's data version is the epoch of the finalized
// features.
type Feature struct {
	// Version is 2, or 1 with inter-broker protocols before 3.3.
	Version int32
	// Enabled is false with inter-broker protocols before 2.7.
	Enabled bool
	// Features are the finalized levels. A Kafka broker that does not know one of them
	// shuts down at once, so this broker never writes any.
	Features map[string]int16
	// Gracchus has the levels of Gracchus's own features that all registered brokers support. It is stored under the JSON key "gracchus",
	// which Kafka 3.9 ignores.
	Gracchus map[string]int16
}

// Extensible reports whether the node has the current format and no finalized features of Kafka. A broker writes the field
// Gracchus only into such a node.
func (f Feature) Extensible() bool { return f.Version == 2 && f.Enabled && len(f.Features) == 0 }

// CommonLevels returns the highest level of each feature that all brokers support. It leaves out
// features without such a level above 0.
func CommonLevels(brokers []LiveBroker) map[string]int16 {
	if len(brokers) == 0 {
		return nil
	}
	levels := map[string]int16{}
	for name, common := range brokers[0].Features {
		for _, b := range brokers[1:] {
			// Intersect the ranges. A broker without the feature has the range 0 to 0.
			r := b.Features[name]
			common = FeatureRange{Min: max(common.Min, r.Min), Max: min(common.Max, r.Max)}
		}
		rangesOverlap := common.Max >= common.Min
		if rangesOverlap && common.Max > 0 {
			levels[name] = common.Max
		}
	}
	return levels
}

// Encode returns the node's data. It fails unless f.Features is empty.
func (f Feature) Encode() ([]byte, error) {
	if f.Version != 1 && f.Version != 2 {
		return nil, fmt.Errorf("features: unknown version %d", f.Version)
	}
	if len(f.Features) != 0 {
		return nil, errors.New("features: finalized features would stop brokers that do not know them")
	}
	status := 0
	if f.Enabled {
		status = 1
	}
	return encodeJSON(struct {
		Version  int32            `json:"version"`
		Status   int              `json:"status"`
		Features struct{}         `json:"features"`
		Gracchus map[string]int16 `json:"gracchus,omitempty"`
	}{Version: f.Version, Status: status, Gracchus: f.Gracchus})
}

// DecodeFeature reads the node's data and makes the same checks as Kafka. The error is a
// *MalformedError.
func DecodeFeature(data []byte) (Feature, error) { return decode(FeaturePath, data, readFeature) }

func readFeature(r reader) (f Feature) {
	f.Version = r.version(1, 2)
	status := field[int32](r, "status")
	if status != 0 && status != 1 {
		r.failf("unknown status %d", status)
	}
	f.Enabled = status == 1
	levels := field[map[string]map[string]int16](r, "features")
	f.Features = make(map[string]int16, len(levels))
	for name, level := range levels {
		highest, ok := level["max_version_level"]
		if !ok || highest < 1 {
			r.failf("feature %q needs a max_version_level of at least 1", name)
		}
		lowest, ok := level["min_version_level"]
		validLowest := ok && lowest >= 1 && lowest <= highest
		if f.Version == 1 && !validLowest {
			r.failf("feature %q needs a min_version_level between 1 and %d", name, highest)
		}
		f.Features[name] = highest
	}
	// Kafka ignores the key "gracchus", so a value that cannot be read must not be an error here either. It means no features.
	var own map[string]int16
	if json.Unmarshal(r.object["gracchus"], &own) == nil && len(own) > 0 {
		f.Gracchus = own
	}
	return f
}

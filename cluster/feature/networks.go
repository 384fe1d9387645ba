package feature

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka has ACLs for networks from this level of this feature on. Kafka's name for the level is 4.4-IV1.
const (
	kafkaMetadata             = "metadata.version"
	kafkaMetadataWithNetworks = 32
)

// ClusterEnforcesNetworks reports whether all brokers of a cluster enforce ACLs for networks. The cluster may run Gracchus or Kafka.
func ClusterEnforcesNetworks(versions *kmsg.ApiVersionsResponse) bool {
	return slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return hasNetworks(f.Name, f.MaxVersionLevel)
	})
}

// BrokerEnforcesNetworks is like ClusterEnforcesNetworks, but only for the broker that has responded.
func BrokerEnforcesNetworks(versions *kmsg.ApiVersionsResponse) bool {
	return slices.ContainsFunc(versions.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return hasNetworks(f.Name, f.MaxVersion)
	})
}

func hasNetworks(name string, level int16) bool {
	return name == ACL && level >= 1 || name == kafkaMetadata && level >= kafkaMetadataWithNetworks
}

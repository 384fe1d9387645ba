package feature

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEnforcesNetworks(t *testing.T) {
	for _, c := range []struct {
		name  string
		level int16
		want  bool
	}{{ACL, 1, true}, {Mirror, 3, false}, {"metadata.version", 31, false}, {"metadata.version", 32, true}} {
		versions := &kmsg.ApiVersionsResponse{
			SupportedFeatures: []kmsg.ApiVersionsResponseSupportedFeature{{Name: c.name, MaxVersion: c.level}},
		}
		if BrokerEnforcesNetworks(versions) != c.want || ClusterEnforcesNetworks(versions) {
			t.Errorf("wrong results for the supported feature %+v", c)
		}
		versions.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: c.name, MaxVersionLevel: c.level}}
		if ClusterEnforcesNetworks(versions) != c.want {
			t.Errorf("wrong result for the finalized feature %+v", c)
		}
	}
}

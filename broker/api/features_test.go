package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/feature"
)

func TestAnnouncedFeatures(t *testing.T) {
	highest := map[string]int16{"acl.version": 1, "failover.version": 2, "group.version": 1, "mirror.version": 3, "queue.version": 1, "relay.version": 2, "share.version": 1, "streams.version": 1, "transaction.version": 2}
	all := len(feature.Supported())
	var h apiVersions // one for all cases, because it keeps its last list
	for _, test := range []struct {
		version              int16
		levels               map[string]int16
		supported, finalized int
	}{
		{3, nil, 0, 0},
		{4, nil, all, 0},
		{3, map[string]int16{feature.Relay: 1}, 0, 1},
		{4, map[string]int16{feature.Relay: 9, "of.the.future": 1}, all, 1}, // left by a later release
		{4, nil, all, 0},
	} {
		h.features = func() feature.Finalized { return feature.Finalized{Epoch: 7, Levels: test.levels} }
		var resp kmsg.ApiVersionsResponse
		h.addFeatures(&resp, test.version)
		if resp.FinalizedFeaturesEpoch != 7 || len(resp.SupportedFeatures) != test.supported || len(resp.FinalizedFeatures) != test.finalized {
			t.Errorf("%+v: the response is %+v", test, resp)
		}
		for _, f := range resp.SupportedFeatures {
			if f.MinVersion != 0 || f.MaxVersion != highest[f.Name] {
				t.Errorf("%+v: %+v is supported", test, f)
			}
		}
		for _, f := range resp.FinalizedFeatures {
			if level := min(test.levels[f.Name], highest[f.Name]); f.Name != "relay.version" || f.MinVersionLevel != level || f.MaxVersionLevel != level {
				t.Errorf("%+v: %+v is finalized", test, f)
			}
		}
	}
}

func TestOwnFeatureCannotBeUpdated(t *testing.T) {
	for _, u := range []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: feature.Relay, MaxVersionLevel: 1, UpgradeType: featureUpgrade},
		{Feature: feature.Relay, MaxVersionLevel: 0, UpgradeType: featureUnsafeDowngrade},
	} {
		if reason := refuseFeature(&u, 1); !strings.Contains(reason, "all registered brokers") {
			t.Errorf("%+v: the reason is %q", u, reason)
		}
	}
}

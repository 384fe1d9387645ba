package api

import (
	"context"
	"regexp"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/protocol"
)

const maxApiVersions = 4

// softwareName matches the client names and versions that KIP-511 allows.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// apiVersions responds with the versions of each API that has a route. The response also has the features (KIP-584): the levels
// that this broker supports, and the finalized ones.
type apiVersions struct {
	keys     []kmsg.ApiVersionsResponseApiKey
	features func() feature.Finalized
	// finalized caches the finalized features of the last response. Later responses share the list until the levels change.
	finalized atomic.Pointer[[]kmsg.ApiVersionsResponseFinalizedFeature]
}

// announce is called once, before the first request.
func (h *apiVersions) announce(routes []server.Route) {
	for _, r := range routes {
		h.keys = append(h.keys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(r.Key), MinVersion: r.Min, MaxVersion: r.Max})
	}
}

func (h *apiVersions) handle(_ context.Context, r *server.Request) error {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.FinalizedFeaturesEpoch = -1 // unknown, unless addFeatures sets it
	if r.Header.Version > maxApiVersions || r.Header.Version < 0 {
		// This broker does not know the request's version. Respond in version 0, which every client
		// can read, and name the supported versions of ApiVersions (KIP-511).
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(protocol.ApiVersions), MaxVersion: maxApiVersions}}
		r.RespondVersion(resp, 0)
		return nil
	}
	m, err := protocol.DecodeRequestWithin(r.Header, r.Body, baseElementLimit)
	if err != nil {
		return err
	}
	req := m.(*kmsg.ApiVersionsRequest)
	if r.Header.Version >= 3 { // version 3 has added the client's software and the features
		if !softwareName.MatchString(req.ClientSoftwareName) || !softwareName.MatchString(req.ClientSoftwareVersion) {
			resp.ErrorCode = kerr.InvalidRequest.Code
			r.Respond(resp)
			return nil
		}
		r.SetClientSoftware(req.ClientSoftwareName, req.ClientSoftwareVersion)
		h.addFeatures(resp, r.Header.Version)
	}
	resp.ApiKeys = h.keys
	r.Respond(resp)
	return nil
}

// The features that this broker supports. Responses share these lists, and do not change them.
var (
	supportedFeatures = supportedFrom(0)
	// supportedBefore4 is for ApiVersions before version 4. It leaves out the features with a minimum level of 0, on which
	// older Java clients fail.
	supportedBefore4 = supportedFrom(1)
)

func supportedFrom(level int16) (list []kmsg.ApiVersionsResponseSupportedFeature) {
	for _, f := range feature.Supported() {
		if f.Min >= level {
			list = append(list, kmsg.ApiVersionsResponseSupportedFeature{Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max})
		}
	}
	return list
}

func (h *apiVersions) addFeatures(resp *kmsg.ApiVersionsResponse, version int16) {
	resp.SupportedFeatures = supportedFeatures
	if version < 4 {
		resp.SupportedFeatures = supportedBefore4
	}
	finalized := h.features()
	resp.FinalizedFeaturesEpoch = finalized.Epoch
	resp.FinalizedFeatures = h.finalizedList(finalized.Levels)
}

// finalizedList returns the finalized features that this broker knows. It leaves out those at level 0, which are off, and
// reports no level above the highest that this broker supports. The caller must not change the list.
func (h *apiVersions) finalizedList(levels map[string]int16) []kmsg.ApiVersionsResponseFinalizedFeature {
	type entry = kmsg.ApiVersionsResponseFinalizedFeature
	list := make([]entry, 0, 8) // stays on the stack; only a changed list is copied to the heap
	for _, f := range supportedFeatures {
		if level := min(levels[f.Name], f.MaxVersion); level > 0 {
			list = append(list, entry{Name: f.Name, MinVersionLevel: level, MaxVersionLevel: level})
		}
	}
	same := func(a, b entry) bool { return a.Name == b.Name && a.MaxVersionLevel == b.MaxVersionLevel }
	if last := h.finalized.Load(); last != nil && slices.EqualFunc(*last, list, same) {
		return *last
	}
	shared := make([]entry, len(list))
	copy(shared, list)
	h.finalized.Store(&shared)
	return shared
}

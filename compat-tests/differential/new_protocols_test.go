package differential

import (
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Requests that a broker with ZooKeeper knows and does not serve: those of KRaft's controller.

func updateFeaturesCases() []spec {
	update := func(name string, level int16, down bool, kind int8) kmsg.UpdateFeaturesRequestFeatureUpdate {
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.AllowDowngrade, u.UpgradeType = name, level, down, kind
		return u
	}
	ask := func(c *conversation, validate bool, updates ...kmsg.UpdateFeaturesRequestFeatureUpdate) {
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.TimeoutMillis, req.FeatureUpdates, req.ValidateOnly = 10000, updates, validate
		c.ask(req)
	}
	return []spec{
		{"nothing", 0, 0, func(c *conversation) { ask(c, false) }},
		{"unknown features", 0, 0, func(c *conversation) {
			ask(c, false, update("nonsense", 1, false, 1))
			ask(c, false, update("nonsense", 1, true, 2))
			ask(c, false, update("nonsense", 0, true, 2))
			ask(c, false, update("nonsense", 0, false, 1))
			ask(c, false, update("nonsense", -1, false, 1))
			ask(c, false, update("", 1, false, 1))
			ask(c, true, update("nonsense", 1, false, 1))
			ask(c, false, update("metadata.version", 21, false, 1))
			ask(c, false, update("metadata.version", 21, false, 0))
			ask(c, false, update("metadata.version", 21, false, 3))
			ask(c, false, update("metadata.version", 21, false, 9))
		}},
		{"several", 0, 0, func(c *conversation) {
			ask(c, false, update("b", 1, false, 1), update("a", 0, false, 1))
			ask(c, false, update("a", 1, false, 1), update("a", 2, false, 1))
		}},
	}
}

func envelopeCases() []spec {
	return []spec{{"a request of a client", 0, 0, func(c *conversation) {
		req := kmsg.NewPtrEnvelopeRequest()
		req.RequestData, req.ClientHostAddress = []byte{0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}, net.IPv4(127, 0, 0, 1).To4()
		c.ask(req)
		c.ask(kmsg.NewPtrEnvelopeRequest())
	}}}
}

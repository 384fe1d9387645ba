package checkup

import (
	"context"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// checkRelays checks whether anything holds up the relay topics. It asks their leaders for their reports.
func (e *examination) checkRelays(ctx context.Context) (o outcome) {
	topics, err := admin.Relays(ctx, e.topicQuery())
	o.skip("some topics that may be relay topics", err)
	o.add(diagnose.Relays(topics))
	var pending int64
	var unknown int // the partitions whose pending records are not known
	for _, t := range topics {
		total, uncounted := t.Total()
		pending += total.Pending()
		unknown += uncounted
	}
	if len(topics) > 0 && unknown == 0 && len(o.problems) == 0 && !e.hasOpenDamage {
		o.say("Nothing holds up %s, with %s.", text.Count(len(topics), "relay topic"), text.Count(int(pending), "pending record"))
	}
	return o
}

// checkTiering looks at tiered storage. It says nothing about a cluster that does not use it.
func (e *examination) checkTiering(ctx context.Context) (o outcome) {
	f := admin.CheckTiering(ctx, e.topicQuery())
	o.unknownFacts = f.UnknownFacts
	o.problems = f.Problems
	sum := diagnose.SumTiers(f.Topics...)
	allSizesKnown := sum.Uncounted == 0
	if len(f.Topics) > 0 && allSizesKnown && len(o.problems) == 0 {
		size := func(bytes int64) string { return text.Bytes(bytes, text.ThreeDigits) }
		o.say("%s %s on the leaders' disks and %s in the remote store, with %s left to copy.",
			text.CountAs(len(f.Topics), "tiered topic has", "tiered topics have"), size(sum.Local), size(sum.Remote), size(sum.Behind))
	}
	return o
}

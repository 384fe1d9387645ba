package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineMirrors asks the brokers about their mirrors, if the names of their dynamic settings show one. It returns
// those that copy with their own retention.
func (r *Report) examineMirrors(ctx context.Context, cl *kgo.Client, settings []string) (ownRetention []string) {
	if !slices.ContainsFunc(settings, func(name string) bool {
		return mirrorconfig.IsClusterSetting(name) && strings.HasSuffix(name, mirrorconfig.ClusterID)
	}) {
		return nil
	}
	all, err := mirrors.All(ctx, cl)
	if err != nil {
		r.add(diagnose.MirrorsUnknown(err), "")
	}
	for _, m := range all {
		d, topics := m.Diagnosis(), text.Count(len(m.Names(mirrorconfig.Following)), "topic")
		r.add(d.Problems(), strings.TrimSpace(fmt.Sprintf("Mirror %s copies %s. %s", m.Name, topics, d.Lag)))
		if m.OwnRetention() && len(m.NamesIf(mirrorconfig.State.IsCopy)) > 0 {
			ownRetention = append(ownRetention, m.Name)
		}
	}
	return ownRetention
}

// examineMirrorSupport looks for brokers that do not know the state of a topic. A fenced topic needs no mirror in its cluster.
func (r *Report) examineMirrorSupport(ctx context.Context, q admin.TopicQuery, hasGracchus bool, ownRetention []string) {
	support, err := admin.MirrorSupport(ctx, q)
	support.OwnRetention = ownRetention
	if err == nil && hasGracchus && support.NoBrokerHasIt() {
		var topics []string
		topics, err = admin.UnlistedMirrorTopics(ctx, q)
		for _, name := range topics {
			support.States[name] = mirrorconfig.NoState
		}
	}
	if err != nil {
		r.skip("some topics that may be fenced or copies", err)
	}
	r.add(support.Problems(), "")
}

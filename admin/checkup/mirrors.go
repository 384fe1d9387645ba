package checkup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// A topic's "mirror state" is a setting which says, for example, that it is a copy, or that it is fenced (package mirror). Only
// brokers with the feature mirror.version obey it.

// checkMirrors checks the mirrors, and looks for brokers that do not support the mirror state of a topic. A mirror is defined by
// dynamic broker settings, so the names in settings show whether mirrors exist. hasAllSettings is false if some names could not be
// read.
func (e *examination) checkMirrors(ctx context.Context, settings diagnose.SettingNames, hasAllSettings bool) (o outcome) {
	var all []*mirrors.Mirror
	var err error
	switch {
	case slices.ContainsFunc(settings.Dynamic, definesMirror): // a mirror exists, so a failure to describe it is a problem
		all, err = mirrors.All(ctx, e.Client)
		if err != nil {
			o.add(diagnose.MirrorsUnknown(err))
		}
	case !hasAllSettings:
		// It is unknown whether a mirror exists. Ask anyway, because the user may be allowed to describe mirrors. A failure is
		// reported as a skipped check, not as a diagnose.Problem. Brokers that do not support mirrors have none, so nothing is
		// skipped there.
		all, err = mirrors.All(ctx, e.Client)
		if !errors.Is(err, mirrors.ErrUnsupported) {
			o.skip("mirrors", err)
		}
	}
	for _, m := range all {
		o.addMirror(m)
	}
	// Check the support also without mirrors, because a topic can be fenced in a cluster that has none.
	support, err := admin.MirrorSupport(ctx, e.topicQuery())
	if err != nil { // the mirror state of some topics is unknown
		o.skip("some topics that may be fenced or copies", err)
	}
	o.add(support.Problems())
	return o
}

// definesMirror reports whether a broker setting is the one with the id of a mirror's source cluster.
func definesMirror(setting string) bool {
	return mirrorconfig.IsClusterSetting(setting) && strings.HasSuffix(setting, mirrorconfig.ClusterID)
}

// addMirror adds the problems of a mirror, or else a sentence which says that it works. It also says if the mirror copies no ACLs.
func (o *outcome) addMirror(m *mirrors.Mirror) {
	d := m.Diagnosis()
	problems := d.Problems()
	o.add(problems)
	if len(problems) == 0 {
		topics := text.Count(len(m.Names(mirrorconfig.Following)), "topic")
		o.good = append(o.good, strings.TrimSpace(fmt.Sprintf("Mirror %s copies %s. %s", m.Name, topics, d.Lag)))
	}
	if remark := m.ACLRemark(); remark != "" {
		o.good = append(o.good, remark)
	}
}

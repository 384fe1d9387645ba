package topics

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// checkACLMirror checks a change of the mirrors' definitions from old to next, if it makes a mirror start to copy ACLs.
func (m *Mirrors) checkACLMirror(ctx context.Context, old, next map[string]*mirrorconfig.Mirror) error {
	for name, mirror := range next {
		oldACLMirror := mirrorconfig.ACLMirror(old, mirror.ClusterID)
		if mirror.ACLs && name != oldACLMirror {
			return m.checkMayCopyACLs(ctx, next, mirror) // it refuses a second such mirror, so one call is enough
		}
	}
	return nil
}

func (m *Mirrors) checkMayCopyACLs(ctx context.Context, all map[string]*mirrorconfig.Mirror, mirror *mirrorconfig.Mirror) error {
	for _, other := range all {
		if other.ACLs && other != mirror {
			return fmt.Errorf("only one mirror can copy ACLs; first run gracchus mirror create %s without --acls", other.Name)
		}
	}
	if !m.settings.Broker().Authorizer.Enabled {
		return mirrorconfig.ErrNoAuthorizer
	}
	if err := m.checkMirrorFeature(ctx); err != nil {
		return err
	}
	return m.CheckNotSwitched(ctx, all, mirror.ClusterID)
}

// CheckNotSwitched returns an error if any topic of the source clusterID is "switched": it has been promoted, or is being promoted,
// so that its clients use this cluster. The source may then have an ACL that denies all writes to that topic. If the mirror copied
// that ACL, it would lock the clients out here too.
func (m *Mirrors) CheckNotSwitched(ctx context.Context, mirrors map[string]*mirrorconfig.Mirror, clusterID string) error {
	stored, err := Stored(ctx, m.zk, nil) // all topics; err is returned below, unless a topic that was read is switched
	for _, t := range stored {
		mirror := mirrors[t.Configs[mirrorconfig.TopicMirror]]
		state := mirrorconfig.StateOf(t.Configs)
		if mirror != nil && mirror.ClusterID == clusterID && state.IsSwitched() {
			return fmt.Errorf("the mirror %s has promoted topics, so the ACLs of its source cannot follow; "+
				"first run gracchus mirror follow, or leave out --acls", mirror.Name)
		}
	}
	return err
}

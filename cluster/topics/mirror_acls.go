package topics

import (
	"cmp"
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// checkACLMirror checks a change that turns on the copy of ACLs.
func (m *Manager) checkACLMirror(ctx context.Context, old, next map[string]*mirrorconfig.Mirror) error {
	for name, mirror := range next {
		if !mirror.ACLs || mirrorconfig.ACLMirror(old, mirror.ClusterID) == name {
			continue
		}
		for _, other := range next {
			if other.ACLs && other != mirror {
				return fmt.Errorf("only one mirror can copy ACLs; first run gracchus mirror create %s without --acls", other.Name)
			}
		}
		if !m.settings.Broker().Authorizer.Enabled {
			return mirrorconfig.ErrNoAuthorizer
		}
		return cmp.Or(m.checkFeature(ctx, feature.Mirror, 2, fmt.Errorf), m.CheckNotSwitched(ctx, next, mirror.ClusterID))
	}
	return nil
}

// CheckNotSwitched returns an error if a topic of a source has been switched. An ACL there may then deny all writes to it.
func (m *Manager) CheckNotSwitched(ctx context.Context, mirrors map[string]*mirrorconfig.Mirror, clusterID string) error {
	stored, err := m.Stored(ctx, nil)
	for _, t := range stored {
		mirror, state := mirrors[t.Configs[mirrorconfig.TopicMirror]], mirrorconfig.StateOf(t.Configs)
		if mirror != nil && mirror.ClusterID == clusterID && state.IsSwitched() {
			return fmt.Errorf("the mirror %s has promoted topics, so the ACLs of its source cannot follow; first run gracchus mirror follow, or leave out --acls", mirror.Name)
		}
	}
	return err
}

package zkmeta

import (
	"context"
	"fmt"
)

// MirrorRulesPath is an empty znode. It shows that the cluster's mirrors are not those of the stored formats 8 and 9, so a broker that
// starts with a disk of those formats must not migrate them. /feature cannot show that, because it loses its levels when the last
// broker stops.
const MirrorRulesPath = "/brokers/gracchus_mirror_rules"

// MarkNewMirrorRules creates MirrorRulesPath, if it is missing.
func (c *Cluster) MarkNewMirrorRules(ctx context.Context) error {
	if err := c.ensurePath(ctx, MirrorRulesPath); err != nil {
		return fmt.Errorf("create %s: %w", MirrorRulesPath, err)
	}
	return nil
}

// HasNewMirrorRules reports whether MirrorRulesPath exists.
func (c *Cluster) HasNewMirrorRules(ctx context.Context) (bool, error) {
	_, exists, err := c.getOrWatch(ctx, MirrorRulesPath, nil)
	if err != nil {
		return false, fmt.Errorf("read %s: %w", MirrorRulesPath, err)
	}
	return exists, nil
}

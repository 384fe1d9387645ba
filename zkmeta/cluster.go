package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Cluster reads and writes the znodes of the cluster as a whole: its id, its features and its producer ids.
type Cluster struct{ tree }

// EnsurePaths creates the persistent paths that every broker creates at start-up. It sends
// all requests together, parents first, so that a new tree costs one fsync and not one per
// node.
func (c *Cluster) EnsurePaths(ctx context.Context) error {
	if err := c.ensurePaths(ctx, persistentPaths[:]); err != nil {
		return fmt.Errorf("create the persistent paths: %w", err)
	}
	return nil
}

// ID reads the cluster id. If there is none, it returns "", or creates one if create is true. Brokers that create it at the same
// time all get the same id.
func (c *Cluster) ID(ctx context.Context, create bool) (string, error) {
	read := func() (string, error) {
		r, err := c.doOne(ctx, session.Get(ClusterIDPath, nil))
		if err != nil {
			return "", err
		}
		return DecodeClusterID(r.Data)
	}
	id, err := read()
	if !errors.Is(err, session.ErrNoNode) {
		return id, err
	}
	if !create {
		return "", nil
	}
	data, err := EncodeClusterID(NewClusterID())
	if err != nil {
		return "", err
	}
	if err := c.createRecursive(ctx, ClusterIDPath, data); err != nil && !errors.Is(err, session.ErrNodeExists) {
		return "", fmt.Errorf("create the cluster id: %w", err)
	}
	// Read the stored id: another broker may have created it, or our response may have been
	// lost.
	return read()
}

// Feature reads the finalized features. ok is false if the node is missing. zkVersion is
// the version of the znode, which Kafka uses as the epoch of the features. w fires when they change.
func (c *Cluster) Feature(ctx context.Context, w *session.Watch) (f Feature, zkVersion int32, ok bool, err error) {
	r, ok, err := c.getOrWatch(ctx, FeaturePath, w)
	if err != nil {
		return Feature{}, 0, false, err
	}
	if !ok {
		return Feature{}, 0, false, nil
	}
	f, err = DecodeFeature(r.Data)
	return f, r.Stat.Version, err == nil, err
}

// SetFeature writes the features. It creates a missing node. As in Kafka, the write does not check the controller epoch.
// Only controllers call SetFeature, and all pass the same data.
func (c *Cluster) SetFeature(ctx context.Context, f Feature) (zkVersion int32, err error) {
	data, err := f.Encode()
	if err != nil {
		return 0, err
	}
	for {
		r, err := c.doOne(ctx, session.Set(FeaturePath, data, session.AnyVersion))
		if err == nil {
			return r.Stat.Version, nil
		}
		if !errors.Is(err, session.ErrNoNode) {
			return 0, fmt.Errorf("write the features: %w", err)
		}
		_, err = c.doOne(ctx, session.Create(FeaturePath, data, session.Persistent))
		if err == nil {
			return 0, nil // a new node has version 0
		}
		if !errors.Is(err, session.ErrNodeExists) {
			return 0, fmt.Errorf("write the features: %w", err)
		}
	}
}

// ReplaceFeature writes the features if the node still has zkVersion, and returns its new version.
// Otherwise the error wraps session.ErrBadVersion.
func (c *Cluster) ReplaceFeature(ctx context.Context, f Feature, zkVersion int32) (int32, error) {
	data, err := f.Encode()
	if err != nil {
		return 0, err
	}
	r, err := c.doOne(ctx, session.Set(FeaturePath, data, zkVersion))
	if err != nil {
		return 0, fmt.Errorf("write the features: %w", err)
	}
	return r.Stat.Version, nil
}

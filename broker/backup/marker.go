package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// restoreMarker is the content of the znode /cluster/id while a restore runs. It lacks the field with the cluster id that brokers
// expect. Brokers of Gracchus and Kafka therefore refuse to start on the half-restored cluster, and print the marker.
type restoreMarker struct {
	Version string `json:"version"`
	Note    string `json:"note"` // for the operator who sees the marker
	Source  source `json:"restore_from"`
	Cluster string `json:"cluster"` // the cluster id that finish writes
	Epoch   int32  `json:"epoch"`   // the leader epoch with which all partitions continue
	// Broker and Topics are set by a restore from the bucket of tiered storage. It creates the logs of these topic ids on that broker.
	Broker int32    `json:"broker,omitempty"`
	Topics []string `json:"topics,omitempty"`
}

// source says where a restore gets the state from.
type source string

const (
	fromFile   source = "backup"
	fromLogs   source = "logs"
	fromBucket source = "bucket"
)

var errUnfinished = errors.New("a restore of this cluster has not finished: repeat it first")

// holdsMarker reports whether a znode is that of the marker, or its parent.
func holdsMarker(path string) bool { return path == zkmeta.ClusterIDPath || path == "/cluster" }

// parseMarker parses the data of /cluster/id. ok is false for an ordinary cluster id, which has no Source.
func parseMarker(data []byte) (m restoreMarker, ok bool) {
	err := json.Unmarshal(data, &m)
	return m, err == nil && m.Source != ""
}

func (m restoreMarker) begin(ctx context.Context, zk *session.Client) error {
	m.Version = "1"
	m.Note = "gracchus restore has not finished; repeat it"
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return setClusterID(ctx, zk, data)
}

// finish replaces the marker with the cluster's id. From here on brokers can start.
func (m restoreMarker) finish(ctx context.Context, zk *session.Client) error {
	data, err := zkmeta.EncodeClusterID(m.Cluster)
	if err != nil {
		return err
	}
	return setClusterID(ctx, zk, data)
}

// setClusterID writes data to /cluster/id. It first creates that znode and its parent, if they are missing.
func setClusterID(ctx context.Context, zk *session.Client, data []byte) error {
	createParent := session.Create("/cluster", nil, session.Persistent)
	createID := session.Create(zkmeta.ClusterIDPath, nil, session.Persistent)
	for _, r := range zk.Do(ctx, currentSession, createParent, createID) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNodeExists) {
			return fmt.Errorf("create %s: %w", zkmeta.ClusterIDPath, r.Err)
		}
	}
	if _, err := zk.Do1(ctx, currentSession, session.Set(zkmeta.ClusterIDPath, data, session.AnyVersion)); err != nil {
		return fmt.Errorf("write %s: %w", zkmeta.ClusterIDPath, err)
	}
	return nil
}

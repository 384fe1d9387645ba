package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// RemoteDeletionsPath has a child for each deleted topic whose remote segments still exist. Kafka does not use it.
const RemoteDeletionsPath = "/gracchus_remote_deletions"

// RemoteDeletionPath returns the path of a topic's RemoteDeletion.
func RemoteDeletionPath(id protocol.TopicID) string { return RemoteDeletionsPath + "/" + id.String() }

// RemoteDeletion is the request to delete the remote segments of a topic, as soon as the topic is gone.
type RemoteDeletion struct {
	ID         protocol.TopicID `json:"-"`
	Topic      string           `json:"topic"`
	Partitions int32            `json:"partitions"`
	Broker     int32            `json:"broker"` // the broker that deletes the segments, as long as it is alive
}

// RemoteDeletions reads and writes RemoteDeletion requests.
type RemoteDeletions struct{ tree }

// Add stores a request, unless its topic already has one.
func (z *RemoteDeletions) Add(ctx context.Context, d RemoteDeletion) error {
	data, err := encodeJSON(struct {
		Version int `json:"version"`
		RemoteDeletion
	}{1, d})
	if err != nil {
		return err
	}
	if err := z.createRecursive(ctx, RemoteDeletionPath(d.ID), data); err != nil && !errors.Is(err, session.ErrNodeExists) {
		return fmt.Errorf("create %s: %w", RemoteDeletionPath(d.ID), err)
	}
	return nil
}

// List returns the requests. If some cannot be read, it returns the others and an error.
func (z *RemoteDeletions) List(ctx context.Context) (deletions []RemoteDeletion, err error) {
	names, err := z.children(ctx, RemoteDeletionsPath, nil)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", RemoteDeletionsPath, err)
	}
	var errs []error
	for i, r := range z.getAll(ctx, pathsBelow(RemoteDeletionsPath, names), nil) {
		if errors.Is(r.Err, session.ErrNoNode) {
			continue
		}
		if r.Err != nil {
			errs = append(errs, r.Err)
			continue
		}
		d, err := decodeRemoteDeletion(names[i], r.Data)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		deletions = append(deletions, d)
	}
	return deletions, errors.Join(errs...)
}

// Remove removes a request. A missing one is no error.
func (z *RemoteDeletions) Remove(ctx context.Context, id protocol.TopicID) error {
	_, err := z.doOne(ctx, session.Delete(RemoteDeletionPath(id), session.AnyVersion))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return fmt.Errorf("delete %s: %w", RemoteDeletionPath(id), err)
	}
	return nil
}

// decodeRemoteDeletion parses the JSON of the znode with this name. The name is the topic's id.
func decodeRemoteDeletion(name string, data []byte) (RemoteDeletion, error) {
	return decode(RemoteDeletionsPath+"/"+name, data, func(r reader) RemoteDeletion {
		r.version(1, 1)
		id, idErr := protocol.ParseTopicID(name)
		d := RemoteDeletion{
			ID:         id,
			Topic:      field[string](r, "topic"),
			Partitions: field[int32](r, "partitions"),
			Broker:     field[int32](r, "broker"),
		}
		if err := errors.Join(idErr, protocol.ValidateTopicName(d.Topic)); err != nil {
			r.fail(err)
		}
		return d
	})
}

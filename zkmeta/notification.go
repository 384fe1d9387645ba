package zkmeta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// A broker announces an event by creating a notification below a fixed parent node. This file has the notifications about failed log
// directories and ISR changes. The controller reads them with the methods of the type Requests. Then it deletes them with the methods
// of the type Fenced.

// Notification is a sequential node with its data.
type Notification struct {
	Name string // without the path
	Data []byte
	stat session.Stat
}

// readNotifications reads children of parent. Results are in the order of their creation.
// Nodes that were deleted in the meantime are left out.
func (z tree) readNotifications(ctx context.Context, parent string, names []string) ([]Notification, error) {
	paths := pathsBelow(parent, names)
	var read []Notification
	for i, r := range z.getAll(ctx, paths, nil) {
		if errors.Is(r.Err, session.ErrNoNode) {
			continue
		}
		if r.Err != nil {
			return nil, fmt.Errorf("read notification %s: %w", paths[i], r.Err)
		}
		read = append(read, Notification{Name: names[i], Data: r.Data, stat: r.Stat})
	}
	slices.SortFunc(read, func(a, b Notification) int { return cmp.Compare(a.stat.Czxid, b.stat.Czxid) })
	return read, nil
}

// NotifyLogDirFailure tells the controller that a log directory of a broker has failed.
func (s *Brokers) NotifyLogDirFailure(ctx context.Context, brokerID int32) error {
	data, err := EncodeLogDirEvent(brokerID)
	if err == nil {
		_, err = s.doOne(ctx, session.Create(LogDirEventsPath+"/"+logDirEventPrefix, data, session.PersistentSequential))
	}
	if err != nil {
		return fmt.Errorf("notify the controller of a failed log directory: %w", err)
	}
	return nil
}

// LogDirEvents reads which brokers have reported a failed log directory. names has the names of all notifications, to be passed to
// DeleteLogDirEvents. It includes the notifications that cannot be decoded, so that they are deleted too. w fires when there is a
// new notification.
func (s *Requests) LogDirEvents(ctx context.Context, w *session.Watch) (brokers []int32, names []string, err error) {
	names, err = s.children(ctx, LogDirEventsPath, w)
	if err != nil {
		return nil, nil, fmt.Errorf("list the log directory events: %w", err)
	}
	read, err := s.readNotifications(ctx, LogDirEventsPath, names)
	if err != nil {
		return nil, nil, err
	}
	for _, n := range read {
		if id, err := DecodeLogDirEvent(n.Data); err == nil && !slices.Contains(brokers, id) {
			brokers = append(brokers, id)
		}
	}
	return brokers, names, nil
}

// DeleteLogDirEvents deletes notifications, as the controller.
func (f *Fenced) DeleteLogDirEvents(ctx context.Context, names []string) error {
	return f.deleteNotifications(ctx, LogDirEventsPath, names)
}

// ISRChanges reads for which partitions a leader has changed the ISR directly in ZooKeeper, as Kafka did before AlterPartition.
// names are all notifications, to be passed to DeleteISRChanges. w fires when there is a
// new notification.
func (s *Requests) ISRChanges(ctx context.Context, w *session.Watch) (partitions []protocol.TopicPartition, names []string, err error) {
	names, err = s.children(ctx, ISRChangesPath, w)
	if err != nil {
		return nil, nil, fmt.Errorf("list the ISR changes: %w", err)
	}
	read, err := s.readNotifications(ctx, ISRChangesPath, names)
	if err != nil {
		return nil, nil, err
	}
	seen := map[protocol.TopicPartition]bool{}
	for _, n := range read {
		changed, _ := DecodeISRChange(n.Data) // unreadable notifications are deleted with the others
		for _, tp := range changed {
			if !seen[tp] {
				seen[tp] = true
				partitions = append(partitions, tp)
			}
		}
	}
	return partitions, names, nil
}

// DeleteISRChanges deletes notifications, as the controller.
func (f *Fenced) DeleteISRChanges(ctx context.Context, names []string) error {
	return f.deleteNotifications(ctx, ISRChangesPath, names)
}

func (f *Fenced) deleteNotifications(ctx context.Context, parent string, names []string) error {
	if err := f.deleteAll(ctx, pathsBelow(parent, names)); err != nil {
		return fmt.Errorf("delete notifications in %s: %w", parent, err)
	}
	return nil
}

package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// A topic is deleted in two steps. Any broker creates a request, a znode below /admin/delete_topics. The controller then has the
// replicas deleted, and removes the topic's znodes and the request. The journals name the topics and requests that this process has
// just created or deleted. When a list of these changes, a reader checks those names first, and often need not read the whole list.

// RequestDeletion asks the controller to delete a topic. A second request is not an
// error. The error wraps kerr.UnknownTopicOrPartition if the topic does not exist.
func (s *Topics) RequestDeletion(ctx context.Context, topic string) error {
	_, err := s.doOne(ctx, session.Exists(TopicPath(topic), nil))
	if errors.Is(err, session.ErrNoNode) {
		return fmt.Errorf("delete topic %s: %w", topic, kerr.UnknownTopicOrPartition)
	}
	if err == nil {
		done := s.journals.deletionRequests.creating(topic)
		err = s.createRecursive(ctx, DeleteTopicPath(topic), []byte(checkedDeletion))
		done()
	}
	if err != nil && !errors.Is(err, session.ErrNodeExists) {
		return fmt.Errorf("delete topic %s: %w", topic, err)
	}
	return nil
}

// DeletionRequested reports whether a topic is to be deleted.
func (s *Topics) DeletionRequested(ctx context.Context, topic string) (bool, error) {
	_, err := s.doOne(ctx, session.Exists(DeleteTopicPath(topic), nil))
	if errors.Is(err, session.ErrNoNode) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for a request to delete topic %s: %w", topic, err)
	}
	return true, nil
}

// DeletionWasChecked reports whether a broker has checked the rules for topics before it requested the deletion with RequestDeletion.
// Kafka and old tools do not.
func (s *Topics) DeletionWasChecked(ctx context.Context, topic string) (bool, error) {
	r, _, err := s.getOrWatch(ctx, DeleteTopicPath(topic), nil)
	if err != nil {
		return false, fmt.Errorf("read the request to delete topic %s: %w", topic, err)
	}
	return string(r.Data) == checkedDeletion, nil
}

// DeletionRequests lists the topics that are to be deleted, sorted. w fires when a
// request is added or finished.
func (s *Topics) DeletionRequests(ctx context.Context, w *session.Watch) ([]string, error) {
	topics, err := s.children(ctx, DeleteTopicsPath, w)
	if err != nil {
		return nil, fmt.Errorf("list the topics to delete: %w", err)
	}
	slices.Sort(topics)
	return topics, nil
}

// DropDeletionRequests removes requests without deleting the topics, as the controller.
// It is for topics that do not exist or are protected, and for all topics if deletion is disabled.
func (f *Fenced) DropDeletionRequests(ctx context.Context, topics []string) error {
	err := f.deleteAll(ctx, pathsBelow(DeleteTopicsPath, topics))
	for _, topic := range topics {
		f.topics.journals.deletionRequests.wrote(topic)
	}
	if err != nil {
		return fmt.Errorf("drop requests to delete topics: %w", err)
	}
	return nil
}

// FinishTopicDeletion deletes a topic's nodes in ZooKeeper, as the controller, after all
// replicas have been deleted. It deletes the topic's tree, then its configuration, and
// finally the request. So if the controller changes in between, the next one still finds
// the request and continues. A second call is not an error.
func (f *Fenced) FinishTopicDeletion(ctx context.Context, topic string) error {
	err := f.deleteTree(ctx, TopicPath(topic))
	// Even a failed call may have deleted the topic, so add it to the journal in any case.
	f.topics.journals.topics.wrote(topic)
	if err == nil {
		err = f.deleteAll(ctx, []string{TopicConfig(topic).Path(), DeleteTopicPath(topic)})
		f.topics.journals.deletionRequests.wrote(topic)
	}
	if err != nil {
		return fmt.Errorf("finish the deletion of topic %s: %w", topic, err)
	}
	return nil
}

// deleteTree deletes a node and all nodes below it. It lists the nodes level by level, and
// deletes them from the lowest level up. Each step is pipelined.
func (f *Fenced) deleteTree(ctx context.Context, root string) error {
	for {
		var all []string
		for level := []string{root}; len(level) > 0; {
			all = append(all, level...)
			next, err := f.childPaths(ctx, level)
			if err != nil {
				return err
			}
			level = next
		}
		slices.Reverse(all)
		err := f.deleteAll(ctx, all)
		if errors.Is(err, session.ErrNotEmpty) {
			continue
		}
		return err
	}
}

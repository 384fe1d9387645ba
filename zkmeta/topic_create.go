package zkmeta

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Create writes a topic's configuration and its assignment in one multi. The controller and the replicas read the configuration
// as soon as they see the topic. If two clients create the same topic at the same time, only the winner's configuration is
// stored. The error wraps kerr.TopicAlreadyExists if the topic exists. It wraps ErrNoController if no broker is the controller,
// because a KRaft quorum may be taking over and would miss the topic.
func (s *Topics) Create(ctx context.Context, name string, assignment TopicAssignment, config map[string]string) error {
	if err := protocol.ValidateTopicName(name); err != nil {
		return err
	}
	data, err := assignment.Encode()
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	values, err := EncodeConfig(config)
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	if err := s.createIfAbsent(ctx, name, assignment.ID, data, values); err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}

// createIfAbsent is Create for an encoded assignment (data) and configuration.
func (s *Topics) createIfAbsent(ctx context.Context, name string, id protocol.TopicID, data, config []byte) error {
	switch _, err := s.doOne(ctx, session.Exists(TopicPath(name), nil)); {
	case err == nil:
		return kerr.TopicAlreadyExists
	case !errors.Is(err, session.ErrNoNode):
		return err
	}
	if err := s.create(ctx, name, data, config); !errors.Is(err, session.ErrNodeExists) {
		return err
	}
	// Either another client has created the topic, or the request was sent twice and the first attempt succeeded. The random
	// topic id shows which. Without an id, compare the data.
	r, err := s.doOne(ctx, session.Get(TopicPath(name), nil))
	if errors.Is(err, session.ErrNoNode) {
		return kerr.TopicAlreadyExists
	}
	if err != nil {
		return err
	}
	stored, _ := DecodeTopicAssignment(name, r.Data)
	sameID := !id.IsZero() && stored.ID == id
	if sameID || bytes.Equal(r.Data, data) {
		return nil
	}
	return kerr.TopicAlreadyExists
}

// create sends the multi of Create. The error wraps session.ErrNodeExists if the
// topic exists.
//
// The multi has three parts: a check that the controller has not changed, the write of the configuration, and the creation of the
// topic's node. If a part fails for a reason that can be mended, create mends it and sends the multi again.
func (s *Topics) create(ctx context.Context, name string, data, config []byte) error {
	done := s.journals.topics.creating(name) // tells a TopicList which topic is new, so that it need not list them all
	defer done()
	path := TopicConfig(name).Path()
	configure := session.Create(path, config, session.Persistent)
	for {
		controllerVersion, err := s.controllerZkVersion(ctx, false) // false: it fails if there is no controller
		if err != nil {
			return err
		}
		r, err := s.doOne(ctx, session.Multi(
			session.Check(ControllerPath, controllerVersion),
			configure,
			session.Create(TopicPath(name), data, session.Persistent),
		))
		if err == nil {
			return nil
		}
		if len(r.Multi) != 3 { // the failure has no results for the parts, so nothing can be mended
			return err
		}
		controllerErr := r.Multi[0].Err
		configErr := r.Multi[1].Err
		var mendErr error
		switch {
		case errors.Is(controllerErr, session.ErrNoNode), errors.Is(controllerErr, session.ErrBadVersion):
			// The controller has changed in the meantime. The next attempt reads its version again.
		case errors.Is(configErr, session.ErrNodeExists):
			// The configuration exists: from a deleted topic of this name, or written
			// before the topic was created.
			configure = session.Set(path, config, session.AnyVersion)
		case errors.Is(configErr, session.ErrNoNode): // the configuration's parent is missing, or the old configuration is gone
			configure = session.Create(path, config, session.Persistent)
			mendErr = s.ensurePath(ctx, parent(path))
		case errors.Is(err, session.ErrNoNode): // the topic's parent is missing
			mendErr = s.ensurePath(ctx, TopicsPath)
		default:
			return err
		}
		if mendErr != nil {
			return mendErr
		}
	}
}

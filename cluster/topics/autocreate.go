package topics

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// ErrBeingCreated means that another call of AutoCreate is creating the topic now.
var ErrBeingCreated = apierror.New(kerr.UnknownTopicOrPartition, "The topic is being created.")

// AutoCreate creates a topic for a Metadata request that names an unknown one. It uses the
// broker's defaults, or the settings of an internal topic, and does not wait for leaders.
// Errors are those of Create, such as kerr.TopicAlreadyExists, kerr.InvalidTopicException
// and kerr.InvalidReplicationFactor. While another call creates the same topic, the error
// is ErrBeingCreated, and the client tries again.
func (m *Manager) AutoCreate(ctx context.Context, name string) error {
	if err := ValidateName(name); err != nil {
		return err
	}
	if m.cfg.CheckNewPartitions(name) != nil {
		return kerr.UnknownTopicOrPartition // producers try again, and keep their records meanwhile
	}
	if name == remoteconfig.MetadataTopicName {
		return kerr.UnknownTopicOrPartition // tiered storage creates it with its own settings
	}
	if !m.startCreating(name) {
		return ErrBeingCreated
	}
	defer m.doneCreating(name)
	if m.Mirrors.isLeftToMirror(name) { // a mirror will create it as a copy
		return kerr.UnknownTopicOrPartition
	}
	const validateOnly = false
	results := m.createBatch(ctx, []CreateRequest{m.autoCreateRequest(name)}, m.newCreateOptions(ctx, validateOnly))
	err := results[0].Err
	collides := errors.Is(err, kerr.InvalidTopicException) // the name itself is valid, so it is too similar to another
	if collides || errors.Is(err, kerr.PolicyViolation) {
		m.logRefusal("cannot create a topic for a client", name, err)
	}
	return err
}

// startCreating marks a topic as being created. It returns false if it is marked already.
func (m *Manager) startCreating(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.creating[name] {
		return false
	}
	m.creating[name] = true
	return true
}

func (m *Manager) doneCreating(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.creating, name)
}

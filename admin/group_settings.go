package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// GroupSettings reads and changes the settings of a group. The "job settings" of a queue, such as its pause, exist only in brokers with
// the feature queue.version of Gracchus. In a cluster that also has Kafka, GroupSettings asks a broker that knows them.
type GroupSettings struct {
	Group string

	client *kgo.Client
	QueueSupport
}

// OpenGroupSettings chooses the broker to ask about a group's settings. It fails if the brokers have no settings for groups at all.
func OpenGroupSettings(ctx context.Context, client *kgo.Client, group string) (*GroupSettings, error) {
	support, err := FindQueueSupport(ctx, client)
	if err == nil && !support.HasJobSettings {
		err = GroupResource(group).CheckSupport(ctx, client)
	}
	if err != nil {
		return nil, err
	}
	return &GroupSettings{Group: group, client: client, QueueSupport: support}, nil
}

// Describe returns the settings of the group, with the defaults.
func (s *GroupSettings) Describe(ctx context.Context) (ConfigValues, error) {
	return GroupResource(s.Group).Describe(ctx, s.Broker)
}

// Validate asks the brokers whether they would accept a change.
func (s *GroupSettings) Validate(ctx context.Context, set []Property, remove []string) error {
	const validateOnly = true
	return s.change(ctx, set, remove, validateOnly)
}

// Alter sets and deletes values.
func (s *GroupSettings) Alter(ctx context.Context, set []Property, remove []string) error {
	const validateOnly = false
	return s.change(ctx, set, remove, validateOnly)
}

// ErrPauseUnconfirmed means that the setting which pauses a queue is stored, but that some broker may not have applied it yet.
// The queue may thus still deliver records. The text is the middle of a message, which AlterAndAwait completes:
// "the pause of queue NAME is stored, but it may still deliver records; try again".
var ErrPauseUnconfirmed = errors.New("is stored, but it may still deliver records")

// AlterAndAwait calls Alter, and then waits up to a few seconds until each broker shows the change. A failure of that wait is
// an error only if the change pauses the queue, because the user relies on the pause as soon as the call returns.
func (s *GroupSettings) AlterAndAwait(ctx context.Context, set []Property, remove []string) error {
	if err := s.Alter(ctx, set, remove); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, CreationWait)
	defer cancel()
	err := s.Await(ctx, set, remove)
	if err != nil && slices.Contains(set, Property{Name: groupconfig.Paused, Value: "true"}) {
		return fmt.Errorf("the pause of queue %s %w; try again: %w", s.Group, ErrPauseUnconfirmed, err)
	}
	return nil
}

func (s *GroupSettings) change(ctx context.Context, set []Property, remove []string, validateOnly bool) error {
	resource := GroupResource(s.Group)
	if s.HasJobSettings {
		return resource.alterOrValidate(ctx, s.Broker, set, remove, validateOnly)
	}
	// Kafka 4 accepts no job setting. A value that only turns such a setting off equals its default, so delete the setting
	// instead. Any other value is an error.
	var common []Property
	for _, p := range set {
		switch {
		case groupconfig.TurnsOff(p.Name, p.Value):
			remove = append(slices.Clip(remove), p.Name)
		case groupconfig.IsJobSetting(p.Name):
			return fmt.Errorf("%s: %s %w", resource, p.Name, ErrNoJobSettings)
		default:
			common = append(common, p)
		}
	}
	return resource.alterOrValidate(ctx, s.Broker, common, remove, validateOnly)
}

// ErrNoJobSettings means that no broker has the feature queue.version.
var ErrNoJobSettings = errors.New("needs Gracchus on every broker (the feature " + feature.Queue + ")")

// Await waits until each broker shows a change, or ctx ends. A Gracchus broker that shows a setting has also applied it.
// The error names the brokers that have not shown it.
func (s *GroupSettings) Await(ctx context.Context, set []Property, remove []string) error {
	ids, err := brokerIDs(ctx, s.client)
	if err != nil {
		return err
	}
	errs := make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			if err := s.awaitBroker(ctx, id, set, remove); err != nil {
				errs[i] = fmt.Errorf("broker %d has not confirmed the change: %w", id, err)
			}
		})
	}
	asking.Wait()
	return errors.Join(errs...)
}

func (s *GroupSettings) awaitBroker(ctx context.Context, id int32, set []Property, remove []string) error {
	for {
		present, err := GroupResource(s.Group).Describe(ctx, s.client.Broker(int(id)))
		if err != nil {
			return err
		}
		if present.showsChange(set, remove) {
			return nil
		}
		if err := async.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}

// showsChange reports whether the group has its own (Dynamic) value as in set, and none for a name in remove.
// It ignores the names that the broker does not know, and compares values without regard to case and white space.
func (all ConfigValues) showsChange(set []Property, remove []string) bool {
	plain := func(value string) string { return strings.ToLower(strings.Join(strings.Fields(value), "")) }
	for _, p := range set {
		v, known := all[p.Name]
		if !known {
			continue
		}
		if !v.Dynamic() || plain(v.Text()) != plain(p.Value) {
			return false
		}
	}
	return !slices.ContainsFunc(remove, func(name string) bool { return all[name].Dynamic() })
}

package faults

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// Add adds a fault. It returns the fault with its new id.
func Add(ctx context.Context, client *kgo.Client, f fault.Fault) (fault.Fault, error) {
	if err := f.Normalize(); err != nil {
		return f, err
	}
	if _, err := checkAllowed(ctx, client); err != nil {
		return f, err
	}
	f.ID = fmt.Sprintf("%s-%s", f.Action, strings.ToLower(rand.Text()[:8]))
	value, err := json.Marshal(f)
	if err != nil {
		return f, err
	}
	set := []admin.Property{{Name: fault.Prefix + f.ID, Value: string(value)}}
	if err := alter(ctx, client, admin.ConfigChange{Set: set}); err != nil {
		return f, err
	}
	if err := AwaitBrokers(ctx, client); err != nil {
		return f, fmt.Errorf("fault %s was added, but is not in effect everywhere: %w", f.ID, err)
	}
	return f, nil
}

// List returns the faults with these ids, or all faults if there are no ids.
func List(ctx context.Context, client *kgo.Client, ids ...string) ([]fault.Fault, error) {
	s, err := takeSurvey(ctx, client)
	if err != nil {
		return nil, err
	}
	return choose(s.faults, ids)
}

func choose(all []fault.Fault, ids []string) ([]fault.Fault, error) {
	if len(ids) == 0 {
		return all, nil
	}
	var chosen []fault.Fault
	for _, id := range ids {
		i := fault.Index(all, id)
		if i < 0 {
			return nil, notFound("there is no fault %q; it may have been cleared", id)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// Wait waits until the faults with these ids, or all faults, have happened, and returns them. It fails if there are none.
func Wait(ctx context.Context, client *kgo.Client, ids ...string) (all []fault.Fault, err error) {
	err = retry(ctx, func() error {
		all, err = List(ctx, client, ids...)
		switch {
		case err != nil && hasEnded(ctx):
			return err
		case err != nil:
			return permanent{err}
		case len(all) == 0:
			return permanent{notFound("there is no fault to wait for")}
		}
		var pending []error
		for _, f := range all {
			pending = append(pending, f.CheckHappened())
		}
		return errors.Join(pending...)
	})
	return all, err
}

// Clear removes the faults with these ids, or all faults, and returns them. The brokers then send the responses that these faults
// delay.
func Clear(ctx context.Context, client *kgo.Client, ids ...string) ([]fault.Fault, error) {
	all, err := List(ctx, client, ids...)
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if err := alter(ctx, client, admin.ConfigChange{Remove: []string{fault.Prefix + f.ID}}); err != nil {
			return nil, err
		}
	}
	if err := AwaitBrokers(ctx, client); err != nil {
		return nil, fmt.Errorf("the faults were cleared, but may still be in effect somewhere: %w", err)
	}
	return all, nil
}

// alter sends a change to a broker that allows faults. Kafka would store it as a setting.
func alter(ctx context.Context, client *kgo.Client, change admin.ConfigChange) error {
	return retry(ctx, func() error {
		s, err := takeSurvey(ctx, client)
		if err != nil {
			return permanent{err}
		}
		err = alterOn(ctx, client, s.allowing[0], change)
		if refusal, ok := errors.AsType[*kerr.Error](err); ok && !refusal.Retriable {
			return permanent{err}
		}
		return err
	})
}

func alterOn(ctx context.Context, client *kgo.Client, broker int32, change admin.ConfigChange) error {
	resource := admin.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(broker))}
	return resource.Alter(ctx, client.Broker(int(broker)), change.Set, change.Remove)
}

// AwaitBrokers returns when each running broker has read the faults. It asks each for its report, because that makes a broker read
// them. It skips a crashed broker that is still registered and refuses connections: that broker reads the faults at its start.
func AwaitBrokers(ctx context.Context, client *kgo.Client) error {
	return awaitAll(ctx, client, func(ctx context.Context, broker kmsg.Requestor) (lacks string, err error) {
		_, err = askBroker(ctx, broker)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return "", nil
		}
		return "", err
	})
}

// awaitAll waits until no running broker lacks anything. See admin.BrokerCheck.
func awaitAll(ctx context.Context, client *kgo.Client, lacks func(context.Context, kmsg.Requestor) (string, error)) error {
	s, err := takeSurvey(ctx, client)
	if err != nil {
		return err
	}
	return admin.BrokerCheck{Lacks: lacks}.Await(ctx, client, s.brokers, nil)
}

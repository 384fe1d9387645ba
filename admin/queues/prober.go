package queues

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
)

// Prober finds out which values the brokers accept for the settings of a queue. Reading the brokers' bounds would need a
// permission on the cluster. So Prober tries values out, in requests that only validate and store nothing.
type Prober struct {
	Group   *admin.GroupSettings
	Present admin.ConfigValues // the queue's settings as they are now
	// Set and Remove are the other changes that the caller plans. Each value is validated together with them.
	Set    []admin.Property
	Remove []string
	// Accepted remembers the values that the brokers have accepted, so that many queues need few requests. It may be nil.
	Accepted map[admin.Property]bool
}

// tryValue validates a value. refusal says why the brokers refuse it, and is nil if they accept it. err means that the request has
// failed.
func (p Prober) tryValue(ctx context.Context, value admin.Property) (refusal, err error) {
	if p.Accepted[value] || p.Present.Text(value.Name) == value.Value {
		return nil, nil
	}
	err = p.Group.Validate(ctx, append(slices.Clip(p.Set), value), p.Remove)
	// These errors refuse the value: it is invalid, it names a topic that the user may not use, or the brokers lack the setting.
	if errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, admin.ErrNoJobSettings) {
		return err, nil
	}
	if err == nil && p.Accepted != nil {
		p.Accepted[value] = true
	}
	return nil, err
}

// highestAccepted returns wanted if the brokers accept that number for the setting name. Otherwise it returns the highest
// number that they accept, and refusal says why they do not accept wanted.
func (p Prober) highestAccepted(ctx context.Context, name string, wanted int) (allowed int, refusal, err error) {
	allowed = intOrZero(p.Present.Text(name))
	if allowed >= wanted {
		return wanted, nil, nil
	}
	refusal, err = p.tryValue(ctx, intSetting(name, wanted))
	if refusal == nil || err != nil {
		return wanted, nil, err
	}
	refused := wanted
	// Search by bisection. The first try is the present value plus one, because the present value is often the bound already.
	for n := allowed + 1; allowed < n && n < refused; n = (allowed + refused) / 2 {
		why, err := p.tryValue(ctx, intSetting(name, n))
		if err != nil {
			return 0, nil, err
		}
		if why == nil {
			allowed = n
		} else {
			refused = n
		}
	}
	return allowed, refusal, nil
}

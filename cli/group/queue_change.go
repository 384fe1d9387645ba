package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// defaultLock is the lock of a new queue.
const defaultLock = 5 * time.Minute

// settingsChange is a change of the settings of a group. It begins with what the user has asked for, and its
// methods add what follows from that.
type settingsChange struct {
	group   *admin.GroupSettings
	present admin.ConfigValues // before the change
	set     []admin.Property
	remove  []string
	notes   []string // for the user, once the change is made
}

// planChange returns an error if the brokers would refuse a change.
func (f *groupSettingsFlags) planChange(ctx context.Context, cl *kgo.Client, group string, set []admin.Property, remove []string) (c *settingsChange, err error) {
	c = &settingsChange{set: slices.Clone(set), remove: remove}
	if c.group, err = admin.OpenGroupSettings(ctx, cl, group); err != nil {
		return nil, err
	}
	if err := c.group.Validate(ctx, set, remove); err != nil {
		return nil, err
	}
	if c.present, err = c.group.Describe(ctx); err != nil {
		return nil, err
	}
	if f.jobs.lock != "" && !c.names(groupconfig.Lock) && c.value(groupconfig.Lock) == "session" {
		c.add(groupconfig.Lock, "timed")
		c.note("the locks of queue %s no longer last as long as their workers", group)
	}
	return c, c.fitDeliveries(ctx, len(f.retry) > 0)
}

// names reports whether the change sets or deletes a setting.
func (c *settingsChange) names(name string) bool {
	return admin.HasProperty(c.set, name) || slices.Contains(c.remove, name)
}

// isOpen reports whether the user has chosen no value for a setting, now or before.
func (c *settingsChange) isOpen(name string) bool {
	return !c.names(name) && !c.present[name].Dynamic()
}

// value returns the value of a setting after the change. It is "" for one that the change deletes.
func (c *settingsChange) value(name string) string {
	if i := slices.IndexFunc(c.set, func(p admin.Property) bool { return p.Name == name }); i >= 0 {
		return strings.TrimSpace(c.set[i].Value)
	}
	if slices.Contains(c.remove, name) {
		return ""
	}
	return strings.TrimSpace(c.present[name].Text())
}

// number is like value. It returns 0 if the value is no number.
func (c *settingsChange) number(name string) int {
	n, _ := strconv.Atoi(c.value(name))
	return n
}

// list is like value.
func (c *settingsChange) list(name string) []string {
	return strings.Fields(strings.ReplaceAll(c.value(name), ",", " "))
}

func (c *settingsChange) add(name, value string) {
	c.set = append(c.set, admin.Property{Name: name, Value: value})
}

func (c *settingsChange) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// try asks the brokers whether they would also accept this value.
func (c *settingsChange) try(ctx context.Context, name, value string) (refusal, err error) {
	err = c.group.Validate(ctx, append(slices.Clip(c.set), admin.Property{Name: name, Value: value}), c.remove)
	if errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, admin.ErrNoJobSettings) {
		return err, nil
	}
	return nil, err
}

// raise lifts a number to wanted, or as far as the brokers allow. refusal says why they do not allow wanted.
// It searches for the bound, because reading it needs a right on the cluster.
func (c *settingsChange) raise(ctx context.Context, name string, wanted int) (refusal, err error) {
	present := c.number(name)
	allowed, refused := present, wanted+1
	for n := wanted; n > allowed; n = (allowed + refused) / 2 {
		why, err := c.try(ctx, name, strconv.Itoa(n))
		switch {
		case err != nil:
			return nil, err
		case why == nil:
			allowed = n
		case n == wanted:
			refused, refusal = n, why
		default:
			refused = n
		}
	}
	if allowed > present {
		c.add(name, strconv.Itoa(allowed))
	}
	return refusal, nil
}

// fitDeliveries warns if a record would be given up before its last wait. With mayRaise it first raises the
// delivery limit, unless the group has a limit of its own.
func (c *settingsChange) fitDeliveries(ctx context.Context, mayRaise bool) (err error) {
	const limit = groupconfig.DeliveryLimit
	waits, before := len(c.list(groupconfig.RetryBackoff)), c.number(limit)
	if !c.names(groupconfig.RetryBackoff) && !c.names(limit) || before == 0 || waits < before {
		return nil
	}
	var refusal error
	if mayRaise && c.isOpen(limit) {
		if refusal, err = c.raise(ctx, limit, waits+1); err != nil {
			return err
		}
	}
	after := c.number(limit)
	if after > before {
		c.note("raised the delivery limit of queue %s from %d to %d, because of its %d waits", c.group.Group, before, after, waits)
	}
	if after > waits {
		return nil
	}
	advice := "Raise --max-deliveries, or give --retry fewer waits."
	if refusal != nil {
		advice = fmt.Sprintf("Give --retry fewer waits; the last one repeats. The brokers refuse a limit of %d: %s", waits+1, output.OneLine(refusal))
	}
	c.note("warning: queue %s gives a record up after %d deliveries, so it uses only %d of its %d waits. %s", c.group.Group, after, after-1, waits, advice)
	return nil
}

// addJobDefaults gives a new queue the defaults that suit jobs, as far as the brokers allow them.
func (c *settingsChange) addJobDefaults(ctx context.Context) error {
	name := c.group.Group
	if c.isOpen(groupconfig.IsolationLevel) {
		c.add(groupconfig.IsolationLevel, "read_committed")
	}
	if c.isOpen(groupconfig.Prefetch) {
		switch refusal, err := c.try(ctx, groupconfig.Prefetch, "auto"); {
		case err != nil:
			return err
		case refusal == nil:
			c.add(groupconfig.Prefetch, "auto")
		default:
			c.note("warning: queue %s gets no prefetch limit, so one worker may take all jobs. The brokers refuse it: %s. Add it later with: gracchus group config %s --prefetch auto",
				name, strings.TrimSuffix(output.OneLine(refusal), "."), text.ShellWord(name))
		}
	}
	if !c.isOpen(groupconfig.LockDuration) {
		return nil
	}
	refusal, err := c.raise(ctx, groupconfig.LockDuration, int(defaultLock.Milliseconds()))
	if refusal != nil {
		c.note("warning: queue %s gets a lock of %v in place of %v, because the brokers allow no more (group.share.max.record.lock.duration.ms)",
			name, time.Duration(c.number(groupconfig.LockDuration))*time.Millisecond, defaultLock)
	}
	return err
}

// commit makes the change, and prints the notes.
func (c *settingsChange) commit(ctx context.Context, notes io.Writer) error {
	if err := c.group.AlterAndAwait(ctx, c.set, c.remove); err != nil {
		return err
	}
	for _, note := range c.notes {
		fmt.Fprintln(notes, output.Printable(note))
	}
	return nil
}

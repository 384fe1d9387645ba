package queues

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// jobLock is how long a worker of a new queue may hold a record.
const jobLock = 5 * time.Minute

// The defaults of a new queue. They suit jobs, while the brokers' defaults are Kafka's, which suit streams of events.
var (
	fromOldest    = admin.Property{Name: groupconfig.AutoOffsetReset, Value: "earliest"}
	onlyCommitted = admin.Property{Name: groupconfig.IsolationLevel, Value: "read_committed"}
	autoPrefetch  = admin.Property{Name: groupconfig.Prefetch, Value: "auto"} // a slow worker gets only few records at a time
	longLock      = intSetting(groupconfig.LockDuration, int(jobLock.Milliseconds()))
	wholeLetters  = admin.Property{Name: groupconfig.CopyRecord, Value: "true"} // a dead letter has its record's key and value
)

// Defaults returns the settings that a new queue has unless the user says otherwise. deadLetterTopic may be empty.
// [Prober.Defaults] lowers them to what the brokers of a cluster accept.
func Defaults(deadLetterTopic string) map[string]string {
	all := []admin.Property{fromOldest, onlyCommitted, autoPrefetch, longLock}
	if deadLetterTopic != "" {
		all = append(all, wholeLetters)
	}
	defaults := map[string]string{}
	for _, p := range all {
		defaults[p.Name] = p.Value
	}
	return defaults
}

// Defaults returns the default settings of a new queue as far as the brokers accept them, and a warning for each that they refuse
// or limit. It includes only the settings for which the user has chosen no value.
func (p Prober) Defaults(
	ctx context.Context, deadLetterTopic string, hasNoUserValue func(setting string) bool,
) (set []admin.Property, warnings []string, _ error) {
	queueName := p.Group.Group
	defaults := Defaults(deadLetterTopic)
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		if !hasNoUserValue(name) {
			continue
		}
		wanted := admin.Property{Name: name, Value: defaults[name]}
		switch wanted {
		case autoPrefetch:
			refusal, err := p.tryValue(ctx, wanted)
			if err != nil {
				return nil, nil, err
			}
			if refusal != nil {
				warnings = append(warnings, fmt.Sprintf("queue %s gets no prefetch limit, so one worker may take all jobs; "+
					"set %s=auto later. "+
					"The brokers refuse it: %s", queueName, name, text.OneLine(refusal)))
				continue
			}
		case longLock:
			// If the brokers' default lock is longer than jobLock, leave the setting out, so that the queue inherits the longer lock.
			// But if the queue exists and is already set to jobLock, keep that setting.
			alreadyHasJobLock := p.Present.Text(name) == wanted.Value
			if BrokersLockLonger(queueName, p.Present) && !alreadyHasJobLock {
				continue
			}
			ms, refusal, err := p.highestAccepted(ctx, name, int(jobLock.Milliseconds()))
			if err != nil {
				return nil, nil, err
			}
			if refusal != nil {
				warnings = append(warnings, fmt.Sprintf("queue %s gets a lock of %v in place of %v, because the brokers allow no more "+
					"(group.share.max.record.lock.duration.ms)", queueName, time.Duration(ms)*time.Millisecond, jobLock))
			}
			wanted = intSetting(name, ms)
		}
		set = append(set, wanted)
	}
	return set, warnings, nil
}

// BrokersLockLonger reports whether the brokers' default lock duration is longer than the one in [Defaults]. present has the
// settings of the queue, with their defaults.
func BrokersLockLonger(queue string, present admin.ConfigValues) bool {
	ofBrokers, _ := present[groupconfig.LockDuration].Default(admin.GroupResource(queue))
	return intOrZero(ofBrokers) > intOrZero(longLock.Value)
}

func intSetting(name string, n int) admin.Property {
	return admin.Property{Name: name, Value: strconv.Itoa(n)}
}

func intOrZero(value string) int {
	n, _ := strconv.Atoi(strings.TrimSpace(value))
	return n
}

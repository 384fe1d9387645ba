package declared

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// Besides the settings that a queue's entry states, the plan writes implied ones, such as a long lock duration.

func (p *planner) queueSettings(name string, q queue) Settings {
	present := p.cluster.queues[name]
	wanted := q.wantedSettings(present)
	limit, isRaised := q.wantedLimit(present)
	if isRaised {
		wanted[groupconfig.DeliveryLimit] = limit.Setting().Value
	}
	p.warnAbout("queue", name, limit.Warnings(name)...)
	if present.probed != nil { // the brokers were asked which implied values they accept
		p.warnAbout("queue", name, present.probed.warnings...)
	}
	changes := compare(present.config, wanted, isQueueSetting)
	return slices.DeleteFunc(changes, func(s SettingChange) bool { return q.isNeedless(s, present, limit) })
}

// isQueueSetting reports whether a setting belongs to a queue's entry in the file, so that it is deleted if the entry lacks
// it.
func isQueueSetting(name string) bool {
	return groupconfig.IsSetting(name) && !groupconfig.IsStreamsSetting(name)
}

// wantedSettings returns the stated settings, and the implied ones as far as the brokers accept them. present.probed has the
// values that the brokers have accepted before the planning. It is nil if they gave no answer.
func (q queue) wantedSettings(present presentQueue) map[string]string {
	if present.probed == nil {
		return maps.Clone(q.statedOrImplied)
	}
	wanted := maps.Clone(q.stated)
	for _, setting := range present.probed.implied {
		wanted[setting.Name] = setting.Value
	}
	return wanted
}

// isNeedless reports whether the plan leaves out a change. Only a change that has no effect on the queue can be needless.
func (q queue) isNeedless(s SettingChange, present presentQueue, limit queues.Limit) bool {
	if s.Before != nil { // the change replaces or deletes a value of the queue's own
		return false
	}
	if groupconfig.TurnsOff(s.Name, *s.After) { // the value turns off a feature that is off by default
		return true
	}
	if !hasValue(present.config[s.Name], *s.After) { // the value differs from the brokers' default
		return false
	}
	// The change stores the brokers' default as the queue's own value. It is normally kept, because it pins the value. The exception
	// is a default that Export writes into its files: applying such a file to the cluster that it came from must change nothing.
	return q.isStatedByExport(s.Name, present, limit)
}

// isStatedByExport reports whether Export may write a setting into the file although the queue only has the brokers' default.
// Export does so wherever a plan would otherwise choose another value:
//
//   - The setting has an implied value. A queue with the brokers' short lock would get the long, implied lock.
//   - The delivery limit is too low for the retries. A queue with 7 retry waits and the default limit of 5 would get the limit 8.
//     This counts only if the file has the queue's present retry waits, as an exported file does.
func (q queue) isStatedByExport(setting string, present presentQueue, limit queues.Limit) bool {
	impliedValues := queues.Defaults(q.deadLetterTopic())
	hasImpliedValue := impliedValues[setting] != ""
	preventsRaise := setting == groupconfig.DeliveryLimit && limit.IsTooLow() && q.keepsRetryWaits(present)
	return hasImpliedValue || preventsRaise
}

package console

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/admin/relays"
)

// The preview of a settingEdit shows its effects. When the user confirms, the console finds the effects again, and refuses the
// change if they have grown.

// settingEffects is what the change of a setting brings with it.
type settingEffects struct {
	admin.Review                // the warnings, and in Losses the settings whose change can delete records
	deletedRecords int64        // the number of records that a shorter retention deletes; negative if it is not known
	readerWarnings []string     // about the queues and groups that need these records
	queuePlan      *queues.Plan // the steps of the change; nil unless the setting is one of a group or a queue
}

// furtherSettings returns the other settings that must change together with a queue's setting.
func (s settingEffects) furtherSettings() []admin.Property {
	if s.queuePlan == nil {
		return nil
	}
	return s.queuePlan.Implied()
}

// findEffects asks the cluster what the change would do. It changes nothing. For a group or a queue, it also validates the change.
func (e settingEdit) findEffects(r *request) (settingEffects, error) {
	if e.resource.Type == kmsg.ConfigResourceTypeGroupConfig {
		planned, err := queues.PlanChange(r.Context(), r.client, queues.Wish{Name: e.resource.Name, Set: e.set, Remove: e.remove})
		if err != nil {
			return settingEffects{}, err
		}
		return settingEffects{Review: planned.Review, deletedRecords: unknown, queuePlan: planned}, nil
	}
	change := admin.ConfigChange{Resource: e.resource, Set: e.set, Remove: e.remove}
	state, err := change.State(r.Context(), r.client)
	if err != nil {
		return settingEffects{}, err
	}
	if e.resource.Type == kmsg.ConfigResourceTypeTopic {
		state.Values = e.present // the topic's settings as the console has read them, with defaults that brokers leave out
	}
	effects := settingEffects{Review: change.Review(state), deletedRecords: unknown}
	effects.Warnings = append(effects.Warnings, relays.ChangeWarnings(r.Context(), r.client, change, state.Values)...)
	// If a new retention.ms can delete records, count them. trim describes the deletion, and Plan only reads its offsets.
	trim := change.BeyondRetention(state, time.Now())
	if trim == nil || len(effects.Losses) == 0 {
		return effects, nil
	}
	trimmedPartitions, err := trim.Plan(r.Context(), r.client)
	if err != nil {
		return effects, nil // the warnings hold without the number
	}
	effects.deletedRecords = trimmedRecords(trimmedPartitions)
	effects.readerWarnings = admin.TrimWarnings(r.Context(), r.client, e.resource.Name, trimmedPartitions)
	return effects, nil
}

// checkWithin returns an error if the present effects, s, go beyond those that the preview has shown. The number of deleted
// records is compared only if the preview has promised that none is deleted.
func (s settingEffects) checkWithin(previewed settingEffects) error {
	promisedNoDeletion := previewed.deletedRecords == 0
	switch {
	case len(s.Losses) > len(previewed.Losses), s.Dangerous && !previewed.Dangerous: // for example, a default has changed
		return errChanged
	case s.queuePlan != nil && !s.queuePlan.IsWithin(previewed.queuePlan):
		return errChanged
	case promisedNoDeletion && s.deletedRecords == unknown && len(s.Losses) > 0: // the promise cannot be verified
		return errUncounted
	case promisedNoDeletion && s.deletedRecords > 0:
		return errTopicGained("records beyond the new retention")
	case len(previewed.readerWarnings) == 0 && len(s.readerWarnings) > 0:
		return errTopicGained("a queue or a group that needs these records")
	}
	return nil
}

package api

import (
	"cmp"
	"errors"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/audit"
)

// Some reports of DescribeConfigs are commands. This file writes those that change the cluster to the audit log.

// recordCommand records a command that has ended with err. An error does not show whether anything has changed, so the result is then
// Unconfirmed.
func (res *describedResource) recordCommand(resource, command string, err error, values ...audit.Value) {
	c := audit.Change{Resource: resource, Result: audit.Done, Values: append([]audit.Value{newValue("command", command)}, values...)}
	if err != nil {
		c.Result = audit.Unconfirmed
		c.Reason = err.Error()
	}
	res.audit.record(res.sender, c)
}

// recordSkip records the command that makes a partition skip its damaged records.
func (res *describedResource) recordSkip(topic string, skip replicastatus.SkipRequest, err error) {
	var offsets []audit.Value
	for _, damage := range skip.Seen {
		offsets = append(offsets, oldValue("offsets", decimal(damage.From)+" to "+decimal(damage.To)))
	}
	res.recordCommand(partitionResource(protocol.TopicPartition{Topic: topic, Partition: skip.Partition}), "skip damage", err, offsets...)
}

// recordRestore records the command that resets the offsets of a mirror's groups after a drill, which is a trial fail-over.
func (res *describedResource) recordRestore(mirror string, round mirrorstatus.Round) {
	var err error
	if failure := cmp.Or(round.Error, round.GroupsError); failure != "" {
		err = errors.New(failure)
	}
	res.recordCommand("Mirror:"+mirror, "restore offsets", err)
}

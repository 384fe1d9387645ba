package api

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the report on this broker's damaged files, and two commands. A scrub checks the files of a topic for damage. A skip
// gives up a partition's damaged records.

const (
	// damageCost is the memory in bytes for one entry of the report, including the copies that exist until it is encoded.
	damageCost = 1500
	// usualDamageEntries is an allowance for the report's other entries: the damage that has ended, and the scrubs.
	usualDamageEntries = 200
)

// prepareDamageReport checks that the request is for this broker, and reserves the memory. The report checks the sender's rights.
func prepareDamageReport(res *describedResource) (reportAccess, error) {
	if !res.mayGetLargeReport() {
		return useUsualCheck, nil
	}
	if err := res.checkBrokerID(res.ResourceName); err != nil {
		return useUsualCheck, err
	}
	entries := usualDamageEntries + min(len(res.store.Damage.Partitions()), replicastatus.MaxDamage)
	return grantOnlyReport, res.sender.Reserve(res.ctx, entries*damageCost)
}

// damageReport responds to a replicastatus.DamageQuery.
func damageReport(res *describedResource) any {
	if !res.mayGetLargeReport() {
		return nil
	}
	q, err := replicastatus.ParseDamageQuery(res.ConfigNames[0])
	if err != nil {
		return replicastatus.DamageList{Error: fmt.Sprintf("the broker does not understand the query: %v", err)}
	}
	if q.Scrub {
		if !res.sender.AuthorizeCluster(acl.Alter) {
			return replicastatus.DamageList{Denied: true}
		}
		if err := res.startScrub(q.Topic); err != nil {
			return replicastatus.DamageList{Error: err.Error()}
		}
	}
	if q.Skip != nil {
		if !res.maySkipDamage(q.Topic) {
			return replicastatus.DamageList{Denied: true}
		}
		by := []any{"user", res.sender.Principal.String(), "client", res.sender.ClientHost}
		err := res.replicas.Skips.Start(q.Topic, *q.Skip, by...)
		res.recordSkip(q.Topic, *q.Skip, err)
		if err != nil {
			return replicastatus.DamageList{Error: err.Error()}
		}
	}
	return res.listDamage(q)
}

// maySkipDamage demands the same right as DeleteRecords. That request refuses internal topics, so a skip there also needs ALTER on the
// cluster.
func (res *describedResource) maySkipDamage(topic string) bool {
	if !authorizeOne(res.sender, acl.Delete, acl.Topic, topic) {
		return false
	}
	return !coordinators.IsInternalTopic(topic) || res.sender.AuthorizeCluster(acl.Alter)
}

func (res *describedResource) startScrub(topic string) error {
	if protocol.ValidateTopicName(topic) != nil {
		return errors.New("the query names no valid topic")
	}
	return res.store.Scrubber.Request(topic)
}

func (res *describedResource) listDamage(q replicastatus.DamageQuery) (list replicastatus.DamageList) {
	seesAll := res.sender.AllowsCluster(acl.Describe)
	hides := func(topic string) bool {
		isSelected := q.Topic == "" || q.Topic == topic
		isVisible := seesAll || (topic != "" && res.sender.Allows(acl.Describe, acl.Topic, topic))
		return !isSelected || !isVisible
	}
	// The progress is read first. Otherwise a scrub could end in between, and the report would lack the damage that it has found.
	list.Scrubs = slices.DeleteFunc(res.store.Scrubber.Requests(), func(s replicastatus.Scrub) bool { return hides(s.Topic) })
	if q.Topic != "" && !hides(q.Topic) {
		list.Skips = res.replicas.Skips.Latest(q.Topic)
	}
	if seesAll {
		list.Directories = res.store.Scrubber.Directories()
	}
	hidesDamage := func(d replicastatus.Damage) bool { return hides(d.Topic) }
	open := slices.DeleteFunc(res.store.Damage.Current(), hidesDamage)
	slices.SortFunc(open, replicastatus.CompareDamage)
	list.Omitted = max(len(open)-replicastatus.MaxDamage, 0)
	list.Damage = slices.Concat(open[:len(open)-list.Omitted], slices.DeleteFunc(res.store.Damage.Ended(), hidesDamage))
	return list
}

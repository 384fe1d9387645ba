package api

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the report that lists the losses in ZooKeeper, and the command with which an operator acknowledges them, which
// removes them. All brokers give the same result.

const (
	// maxLossReports is how many requests may have the list of losses in memory at a time.
	maxLossReports = 2
	// The memory in bytes for building a report, including the copies that exist until it is encoded.
	lossCost      = 800 // for each loss
	maxLossesCost = replicastatus.MaxLosses * lossCost
)

var errLossesWithoutZooKeeper = errors.New("the broker has lost ZooKeeper, which has the reports")

// prepareLossesReport checks that the request is for this broker, and reserves the memory. The report checks the sender's rights.
func prepareLossesReport(res *describedResource) (reportAccess, error) {
	if res.losses == nil || !res.mayGetLargeReport() {
		return useUsualCheck, nil
	}
	if err := res.checkBrokerID(res.ResourceName); err != nil {
		return useUsualCheck, err
	}
	return grantOnlyReport, res.sender.Reserve(res.ctx, min(res.countLosses()*lossCost, maxLossesCost))
}

// lossesReport responds to a replicastatus.LossQuery.
func lossesReport(res *describedResource) any {
	if res.losses == nil || !res.mayGetLargeReport() {
		return nil
	}
	q, err := replicastatus.ParseLossQuery(res.ConfigNames[0])
	if err != nil {
		return diagnose.LossList{Error: fmt.Sprintf("the broker does not understand the query: %v", err)}
	}
	if q.Acknowledge != "" && !res.sender.AuthorizeCluster(acl.Alter) {
		return diagnose.LossList{Denied: true}
	}
	list, err := res.answerLossQuery(q)
	if err != nil {
		return diagnose.LossList{Error: err.Error()}
	}
	return list
}

func (res *describedResource) answerLossQuery(q replicastatus.LossQuery) (list diagnose.LossList, err error) {
	if res.zooKeeperLost != nil && res.zooKeeperLost() {
		return list, errLossesWithoutZooKeeper
	}
	res.sender.Yield(func() { err = res.lossSlots.Acquire(res.ctx) })
	if err != nil {
		return list, err
	}
	defer res.lossSlots.Release()
	var selected []replicastatus.Loss
	res.sender.Yield(func() { selected, err = res.losses.List(res.ctx) })
	if err != nil {
		return list, err
	}
	seesAll := res.sender.AllowsCluster(acl.Describe)
	selected = slices.DeleteFunc(selected, func(l replicastatus.Loss) bool { return !q.Selects(l) || !(seesAll || res.maySeeLoss(l)) })
	list = diagnose.LossList{ID: replicastatus.LossesID(selected), Total: len(selected)}
	if q.Acknowledge != "" {
		// The command names the list that the operator has seen by its id. If the list has changed since, nothing is removed.
		list.Changed = q.Acknowledge != list.ID
		if list.Changed {
			return list, nil
		}
		return list, res.acknowledgeLosses(q, selected)
	}
	if q.Diagnose {
		list.Problems = diagnose.Losses(selected, list.ID)
	}
	rest := selected[min(max(q.Skip, 0), len(selected)):]
	list.Losses = slices.Clone(rest[:min(max(q.Limit, 0), replicastatus.MaxLosses, len(rest))]) // the copy lets the whole list go
	return list, nil
}

// maySeeLoss reports whether the sender may describe the topic and the transactional id of a loss.
func (res *describedResource) maySeeLoss(l replicastatus.Loss) bool {
	mayDescribe := func(t acl.ResourceType, name string) bool {
		return name == "" || res.sender.Allows(acl.Describe, t, name)
	}
	namesSomething := l.Topic != "" || l.TransactionalID != ""
	return namesSomething && mayDescribe(acl.Topic, l.Topic) && mayDescribe(acl.TransactionalID, l.TransactionalID)
}

// acknowledgeLosses goes on if the client disconnects, so that the list is not left half removed.
func (res *describedResource) acknowledgeLosses(q replicastatus.LossQuery, selected []replicastatus.Loss) (err error) {
	by := []any{"user", res.sender.Principal.String(), "client", res.sender.ClientHost, "id", q.Acknowledge}
	res.sender.Yield(func() { err = res.losses.Acknowledge(context.WithoutCancel(res.ctx), selected, by...) })
	res.recordCommand("Losses:"+q.Acknowledge, "acknowledge", err, oldValue("reports", decimal(len(selected))))
	return err
}

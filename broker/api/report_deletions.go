package api

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the controller's reports on topics that are being deleted. They need the same rights as the requests that list and
// start reassignments, and like these they name all topics.

// maxDeletionReports is how many reports may wait for the controller's loop at a time.
const maxDeletionReports = 4

// deletionsRights checks only that the request is for this broker. The reports check the sender's rights themselves.
func deletionsRights(res *describedResource) (reportAccess, error) {
	if !res.mayGetLargeReport() {
		return useUsualCheck, nil
	}
	return grantOnlyReport, res.checkBrokerID(res.ResourceName)
}

// deletionsReport lists the deletions, and the brokers for which they wait.
func deletionsReport(res *describedResource) any {
	return res.askForDeletions(acl.Describe, func() ([]replicastatus.Deletion, error) { return res.controller.Deletions(res.ctx) })
}

// releaseReport is a command: the deletions go on without the broker whose id ends the report's name.
func releaseReport(res *describedResource) any {
	return res.askForDeletions(acl.Alter, func() ([]replicastatus.Deletion, error) {
		written := strings.TrimPrefix(res.ConfigNames[0], replicastatus.ReleasePrefix)
		id, err := strconv.ParseUint(written, 10, 31)
		if err != nil {
			return nil, fmt.Errorf("%q is no id of a broker", written)
		}
		released, err := res.controller.ReleaseFromDeletions(res.ctx, int32(id))
		res.recordCommand("Broker:"+written, "release from deletions", err)
		return released, err
	})
}

// askForDeletions returns the report with the result of ask, if the sender has the right on the cluster.
func (res *describedResource) askForDeletions(right acl.Operation, ask func() ([]replicastatus.Deletion, error)) any {
	if !res.mayGetLargeReport() {
		return nil
	}
	if !res.sender.AuthorizeCluster(right) {
		return replicastatus.Deletions{Denied: true}
	}
	var topics []replicastatus.Deletion
	var err error
	res.sender.Yield(func() {
		if err = res.deletionSlots.Acquire(res.ctx); err != nil {
			return
		}
		defer res.deletionSlots.Release()
		topics, err = ask()
	})
	if err != nil {
		return replicastatus.Deletions{Error: err.Error()}
	}
	return replicastatus.Deletions{Topics: topics}
}

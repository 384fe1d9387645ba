package diagnose

import "github.com/gracchus-mq/gracchus/protocol/report/replicastatus"

// A report is JSON about its own state that a broker returns through DescribeConfigs. This file has the reports that carry problems.
// Package protocol/report has the other reports.

// Findings has the problems that one broker knows of.
type Findings struct {
	// Hidden says that the fields from Own to Logins are left out, because the user has no DESCRIBE right on the cluster.
	Hidden  bool      `json:"hidden,omitempty"`
	Own     []Problem `json:"own,omitempty"`     // problems of the broker's disks, certificates, open files and ZooKeeper
	Restore []Problem `json:"restore,omitempty"` // what a restore from a backup has left open, in the whole cluster
	Dirs    int       `json:"dirs,omitempty"`    // the number of the broker's log directories
	// Scrubbed says when each log directory was last checked for damage.
	Scrubbed []replicastatus.Directory `json:"scrubbed,omitempty"`
	// Store describes the broker's remote store. It is nil if tiered storage is off.
	Store *RemoteStore `json:"store,omitempty"`
	// Failover has the broker's broken links to other brokers, and the brokers that the cluster has evicted.
	Failover Failover `json:"failover,omitzero"`
	// Logins has the other brokers at which this broker cannot authenticate.
	Logins FailedLogins `json:"failedLogins,omitempty"`

	Growing []Group `json:"growing,omitempty"` // the groups that the broker coordinates and whose lag grows
	// Unwatched says that the broker coordinates groups but keeps no history of their lag, so Growing says nothing.
	Unwatched bool `json:"unwatched,omitempty"`
	// HiddenGroups says that Growing can be incomplete: the user has the right to describe some group, but not all of that group's topics.
	HiddenGroups bool `json:"hiddenGroups,omitempty"`
}

// LossList is the response to a [replicastatus.LossQuery]. The query selects reports of lost records, and may acknowledge them. The
// list has only those that the user may see.
type LossList struct {
	Denied bool `json:"denied,omitempty"` // the user may not acknowledge
	// Changed says that nothing was acknowledged, because the selected reports have changed since the user got their ID.
	Changed bool   `json:"changed,omitempty"`
	Error   string `json:"error,omitempty"` // why there is no result

	ID       string               `json:"id,omitempty"` // of the whole selection; "" if that is empty
	Total    int                  `json:"total"`        // the number of selected reports
	Losses   []replicastatus.Loss `json:"losses,omitempty"`
	Problems []Problem            `json:"problems,omitempty"`
}

package replicastatus

import "time"

// Wait describes a partition that serves no clients. Its elected leader may have lost records, and
// waits until it can compare its log with those of the other replicas.
type Wait struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"` // the elected replica; -1 after the command "gracchus restore"
	// Doubt says why records may be lost:
	//
	//   - "rebooted": the elected replica's host has restarted without a clean stop.
	//   - "short": its log ended below one of its checkpoints.
	//   - "missing": its log was gone.
	//   - "outdated": its log was set back to an older state.
	//   - "restored": the cluster's metadata was restored from a backup, with "gracchus restore".
	Doubt string `json:"doubt"`
	// For lists the brokers whose replicas have not responded.
	For   []int32   `json:"waitsFor"`
	Since time.Time `json:"since,omitzero"`
	// Until is when the wait is given up, and the most complete of the other replicas leads. It is zero if the wait has no limit.
	Until time.Time `json:"until,omitzero"`
}

package replicastatus

import "time"

// Wait describes a partition that serves nobody. Its elected leader may have lost records, and waits for other replicas to
// compare their logs.
type Wait struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"` // the elected replica; -1 after gracchus restore
	Doubt     string `json:"doubt"`  // why it does not lead: "rebooted", "short" or "missing"; see Doubt. After gracchus restore it is "restored".
	// For lists the brokers whose replicas have not responded.
	For   []int32   `json:"waitsFor"`
	Since time.Time `json:"since,omitzero"`
	// Until is when the most complete of the other replicas leads anyway. It is zero if the wait has no limit.
	Until time.Time `json:"until,omitzero"`
}

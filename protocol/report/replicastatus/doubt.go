// Package replicastatus has what brokers report about replicas that may have lost records, and about the partitions that wait
// because of them. docs/design/elections.md has the rules. The package also has the reports on damage, and on replicas that are
// still to be deleted. Package election defines the ELR, and package report the commands.
package replicastatus

// Doubt says why a replica's log may lack records that the replica has acknowledged. A higher value is a stronger doubt.
// Brokers send the values to each other, so they must not change.
type Doubt int8

const (
	// NoDoubt means that the log has everything that the replica has acknowledged.
	NoDoubt Doubt = iota
	// Rebooted means that the host has restarted without a clean stop. Records that were not synced
	// may be gone.
	Rebooted
	// Short means that the log ended below an offset that a checkpoint file has for it, such as the recovery point.
	Short
	// Missing means that the log was gone, for example with its disk.
	Missing
	// Outdated means that the log was set back to an older state, for example with a snapshot of its disk.
	Outdated
)

// String returns the name that logs and reports use.
func (d Doubt) String() string {
	switch d {
	case NoDoubt:
		return "none"
	case Rebooted:
		return "rebooted"
	case Short:
		return "short"
	case Missing:
		return "missing"
	case Outdated:
		return "outdated"
	}
	return "unknown"
}

// Proven reports whether the replica is known to have lost data. After a mere reboot, a loss is only possible.
func (d Doubt) Proven() bool { return d >= Short }

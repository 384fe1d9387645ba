package replicastatus

// IsRestored reports whether a partition with this ISR has had no leader since the command
// "gracchus restore". Only a restore writes an empty ISR.
func IsRestored(isr []int32) bool { return len(isr) == 0 }

package cli

import (
	"testing"
	"testing/synctest"
)

func TestLagWarnsOfPartitionsWithoutACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeedLine(t, "", "topic create orders --partitions 2")
		succeedLine(t, "", "group reset-offsets billing --topic orders:0 --to-latest --execute")
		wantWarning(t, "", "group describe billing")
		wantWarning(t, "", "group list --lag")
		succeedLine(t, "a\nb\n", "produce orders --partition 1")
		wantWarning(t, "group billing: The lag leaves out 2 records in 1 partition of topic orders", "group describe billing")
		wantWarning(t, "the lag of 1 group leaves out partitions without a committed offset", "group list --lag")
	})
}

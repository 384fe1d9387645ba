package cli

import (
	"testing"
	"testing/synctest"
)

func TestGroupThatLosesRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "topic create orders")
		succeedLine(t, "a\nb\nc\nd\n", "produce orders")
		succeedLine(t, "", "group reset-offsets billing --topic orders --to-offset 1 --execute")
		wantWarning(t, "", "topic trim orders --to-offset 1")
		wantWarning(t, "group billing has not read up to 2 of these records", "topic trim orders --to-offset 3 --execute")
		wantWarning(t, "Group billing has lost up to 2 unread records of topic orders", "group describe billing")
		succeedLine(t, "", "group reset-offsets billing --topic orders --shift-by 0 --execute") // the advice of the warning
		wantWarning(t, "", "group describe billing")
		awaitOutput(t, "billing\torders\t0\t3\t4\t1\t", "group", "describe", "billing")
	})
}

package cli

import (
	"testing"
	"testing/synctest"
)

func TestGroupThatLosesRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t, quickGroups...)
		succeedLine(t, "", "topic create orders --partitions 2")
		succeedLine(t, "a\nb\nc\nd\n", "produce orders --partition 0")
		succeedLine(t, "", "group reset-offsets billing --topic orders:0 --to-offset 1 --execute")
		wantWarning(t, "", "topic trim orders --partition 0 --to-offset 1")
		wantWarning(t, "group billing has not read up to 2 of these records", "topic trim orders --partition 0 --to-offset 3 --execute")
		wantWarning(t, "Group billing has lost up to 2 unread records of topic orders", "group describe billing")
		wantWarning(t, "has no offset in 1 partition", "group reset-offsets billing --topic orders --shift-by 0")
		const advice = "group reset-offsets billing --topic orders:0 --to-earliest --execute"
		wantWarning(t, advice, "group describe billing")
		succeedLine(t, "", advice)
		wantWarning(t, "", "group describe billing")
		awaitOutput(t, "billing\torders\t0\t3\t4\t1\t", "group", "describe", "billing")
	})
}

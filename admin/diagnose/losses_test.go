package diagnose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func TestLossesAreGroupedByEvent(t *testing.T) {
	var losses []replicastatus.Loss
	for day := range 6 {
		for p := range 3 {
			losses = append(losses, replicastatus.Loss{
				Topic: "t", Partition: int32(p), Cause: replicastatus.PowerFailure, Proven: day == 5 && p == 2,
				Time: time.Date(2027, time.March, 1+day, 8, 5*p, 0, 0, time.UTC),
			})
		}
	}
	losses = append(losses,
		replicastatus.Loss{Kind: replicastatus.LostForwardedRecords, Topic: "r", Proven: true, Time: losses[17].Time},
		replicastatus.Loss{Kind: replicastatus.LostOther, Time: losses[17].Time, Merged: replicastatus.Merged{Count: 9, Since: losses[17].Time}})
	problems := Losses(losses, "id")
	checkLevels(t, problems)
	var got []string
	for _, p := range problems {
		got = append(got, p.What)
	}
	want := []string{
		"The brokers report 9 other possible losses, found on 2027-03-06 at 08:10 UTC.",
		"Relay topics have lost copies for 1 partition, found on 2027-03-06 at 08:10 UTC.",
		"2 partitions may have lost committed records in a power failure, found on 2027-03-06 at 08:00 UTC.",
		"1 partition has lost committed records in a power failure, found on 2027-03-06 at 08:10 UTC.",
		"3 partitions may have lost committed records in a power failure, found between 2027-03-05 at 08:00 UTC and 2027-03-05 at 08:10 UTC.",
		"3 partitions may have lost committed records in a power failure, found between 2027-03-04 at 08:00 UTC and 2027-03-04 at 08:10 UTC.",
		"3 partitions may have lost committed records in a power failure, found between 2027-03-01 at 08:00 UTC and 2027-03-03 at 08:10 UTC.",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

func TestLossPointsToSetAsideRecords(t *testing.T) {
	problems := Losses([]replicastatus.Loss{{Topic: "t"}}, "id")
	PointToSetAside(problems)
	if strings.Contains(problems[0].Do, "set aside") {
		t.Errorf("nothing is set aside, but the advice is %q", problems[0].Do)
	}
	problems = append(problems, setAsideRecords(1, []SetAside{{}})...)
	PointToSetAside(problems)
	if !strings.Contains(problems[0].Do, "set aside") {
		t.Errorf("the advice is %q", problems[0].Do)
	}
}

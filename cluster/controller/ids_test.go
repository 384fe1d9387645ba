package controller

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func describeState(s zkmeta.PartitionState) string {
	text := fmt.Sprintf("leader=%d epoch=%d isr=%s", s.Leader, s.LeaderEpoch, joinIDs(s.ISR))
	if len(s.ELR) > 0 {
		text += " elr=" + joinIDs(s.ELR)
	}
	if s.Recovering {
		text += " recovering"
	}
	return text
}

func joinIDs(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ",")
}

// idsArg reads a list of broker ids, "name=(1,2,3)" or "name=1". It returns nil if the
// argument is missing.
func idsArg(t *testing.T, d *datadriven.TestData, name string) []int32 {
	var ids []int32
	for _, arg := range d.CmdArgs {
		if arg.Key != name {
			continue
		}
		for _, v := range arg.Vals {
			if v == "" {
				continue
			}
			id, err := strconv.Atoi(v)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			ids = append(ids, int32(id))
		}
	}
	return ids
}

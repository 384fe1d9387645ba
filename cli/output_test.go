package cli

import (
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestEmptyAndHugeTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		mustRun(t, "topic", "create", "orders")
		mustRun(t, "relay", "create", "timers", "--route", "orders=#")
		expect(t, "", "a\n", "produce", "orders")
		for _, flag := range []string{"--since", "--until", "--offset"} {
			want := result{"a\n", "warning: " + flag + " is empty, so it has no effect.\n", 0}
			if got := run(t, "", "consume", "orders", "--exit", flag+"="); got != want {
				t.Errorf("consume with an empty %s: %+v, want %+v", flag, got, want)
			}
			refused(t, exit.Usage, "a group goes on where it stopped", "consume", "orders", "--group", "g", flag+"=")
		}
		for _, span := range []string{"36500d", "P36500D", "876000h", "9999999999999h", "1d9999999999999h"} {
			refused(t, exit.Usage, "is too long", "produce", "timers", "--delay", span)
		}
		refused(t, exit.Usage, "is too long", "consume", "orders", "--since", "36500d")
		refused(t, exit.Failed, " years", "produce", "timers", "--at", "9999-01-01")
		if got := cmdline.FormatMS(1<<63 - 1); got != "292471208 years" {
			t.Errorf("the longest span is %s", got)
		}
	})
}

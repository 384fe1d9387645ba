package cli

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// A flag of a type that this test does not know fails it. So a new kind of number cannot keep the rules of pflag.
func TestEveryFlagWithANumber(t *testing.T) {
	integers := 0
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			var want map[string]string // "" means an error
			switch kind := f.Value.Type(); kind {
			case "bool", "string", "stringArray", "stringSlice", "format", "*slog.Level": // the last two are --log-format and --log-level
			case "int", "int16", "int32", "int64":
				integers++
				want = map[string]string{"00000000000000001500": "1500", "09": "9", "-010": "-10", "000": "0", "0_10": "10", "0x10": "16", "1_000": "1000",
					"": "", "1.5": "", "1,500": "", "9223372036854775808": ""}
				if kind != "int64" {
					want["4294967302"] = "" // a request would have 6
				}
			case "int32Slice", "int64Slice":
				want = map[string]string{"010,08,0": "[10,8,0]", "": "", "1,": "", "1,9223372036854775808": ""}
			case "duration":
				want = map[string]string{"010s": "10s", "1d": "24h0m0s", "999999h": "999999h0m0s", "30": "", "-1s": "", "": "", "9999999h": ""}
			default:
				t.Errorf("%s --%s has the type %s: add it to cmdline.CheckNumberFlags if it is a number, and to this test", cmd.CommandPath(), f.Name, kind)
			}
			for text, value := range want {
				if err := f.Value.Set(text); (err != nil) != (value == "") || err == nil && f.Value.String() != value {
					t.Errorf("%s --%s %q: %s and %v, want %q", cmd.CommandPath(), f.Name, text, f.Value, err, value)
				}
			}
		})
		for _, below := range cmd.Commands() {
			walk(below)
		}
	}
	walk(Command())
	if integers < 20 {
		t.Errorf("found only %d flags with an integer", integers)
	}
}

func TestMistakenNumbersAndTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		mustRun(t, "topic", "create", "orders")
		expect(t, "", strings.Repeat("a\n", 12), "produce", "orders")
		const reset, trim = "group reset-offsets billing --topic orders --execute ", "topic trim orders --execute "
		expect(t, "orders\t0\t-\t10\t2\n", "", strings.Fields(reset+"--to-offset 00000000000000000010")...)

		for _, command := range []string{reset + "--to-datetime=", trim + "--to-datetime=", "consume orders --exit --since=", "consume orders --until=", "produce orders --at="} {
			for text, message := range map[string]string{
				"1798329600":          "looks like seconds, but a number must be in milliseconds since 1970; write 1798329600000 or 2026-12-27T00:00:00Z",
				"1798329600000000":    "looks like microseconds",
				"1798329600000000000": "looks like nanoseconds",
				"2026":                "write 2026-01-01T00:00:00Z",
				"20261227":            "write 2026-12-27T00:00:00Z",
				"202612270815":        "write 2026-12-27T08:15:00Z",
				"20261227081530":      "write 2026-12-27T08:15:30Z",
				"7":                   "is in the year 1970",
				"17983296000000":      "is in the year 2539",
				"1026-12-27":          "before 1970",
				"-2":                  "2026-12-20T15:04:05Z",
			} {
				if strings.HasPrefix(command, "consume") && text != "-2" { // it changes nothing
					wantWarning(t, message, command+text)
				} else {
					refused(t, exit.Usage, message, strings.Fields(command+text)...)
				}
			}
		}
		nextYear := fmt.Sprint(time.Now().Year()+2, "-01-01")
		for command, message := range map[string]string{
			trim + "--to-datetime " + nextYear:                       "is in the future",
			reset + "--to-datetime=":                                 "is no time",
			reset + "--by-duration=":                                 "is no time span",
			reset + "--to-offset -1":                                 "--to-latest",
			reset + "--to-earliest=false":                            "says nothing",
			trim + "--to-datetime 9223372036854775807":               "is in the year",
			"topic alter orders --partitions 4294967302":             "beyond the limit of 2147483647",
			"topic list --timeout 0":                                 "--timeout",
			"token create --lifetime=":                               "--lifetime",
			"config alter user u --add-config request_percentage=-5": "is no limit",
		} {
			refused(t, exit.Usage, message, strings.Fields(command)...)
		}
		expect(t, strings.Repeat("a\n", 12), "", "consume", "orders", "--exit", "--since", "18250d438000h") // that is before 1970
		expect(t, "orders\t0\t10\t10\t2\n", "", strings.Fields(reset+"--to-current")...)

		for command, warning := range map[string]string{
			reset + "--to-datetime " + nextYear:         "is in the future",
			reset + "--to-offset 1500":                  "warning: offset 1500 is outside the log of 1 partition",
			"consume orders --exit --since " + nextYear: "is in the future",
		} {
			if got := run(t, "", strings.Fields(command)...); got.code != 0 || !strings.Contains(got.err, warning) {
				t.Errorf("%s: %+v", command, got)
			}
		}
	})
}

// Scripts use the smallest and the largest times for the beginning and for no end.
func TestBoundsOfTimeOnlyWarn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		mustRun(t, "topic", "create", "orders")
		expect(t, "", "a\nb\n", "produce", "orders")
		const largest, reset = "9223372036854775807", "group reset-offsets billing --topic orders --to-datetime "
		for _, test := range []struct{ command, out, warning string }{
			{"consume orders --exit --since 1", "a\nb\n", "warning: --since: 1 is in the year 1970"},
			{"consume orders --exit --since 1900-01-01", "a\nb\n", "warning: --since: 1900-01-01 is before 1970"},
			{"consume orders --until " + largest, "a\nb\n", "warning: --until: " + largest + " is in the year"},
			{"consume orders --exit --since " + largest, "", "is in the future"},
			{"consume orders --since 1h --until 2h", "", "is before --since"},
			{"consume orders --since " + largest + " --until 1", "", "is before --since"},
			{reset + "1", "orders\t0\t-\t0\t2\n", "is in the year 1970"},
			{reset + largest, "orders\t0\t-\t2\t0\n", "is in the future"},
		} {
			if got := run(t, "", strings.Fields(test.command)...); got.code != 0 || got.out != test.out || strings.Count(got.err, test.warning) != 1 {
				t.Errorf("%s: got %+v, want %q and the warning %q", test.command, got, test.out, test.warning)
			}
		}
	})
}

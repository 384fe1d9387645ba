package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestVersionFlag(t *testing.T) {
	expect(t, run(t, "", "version").out, "", "--version")
}

func TestWrongArgumentsExitWith2(t *testing.T) {
	for args, message := range map[string]string{
		"tpoic list -b x": `unknown command "tpoic" for "gracchus". Did you mean this? topic`,
		"help nothing":    `no command "nothing"`,
		"--nothing":       "unknown flag: --nothing",
		"start --nothing": "unknown flag: --nothing",
		"start a b":       "see gracchus start --help",
		"user":            "say what to do",
		"user remove":     `unknown command "remove"`,
		"user add":        "see gracchus user add --help",
		"completion cmd":  `"cmd"`,
		"version extra":   `"extra"`,
	} {
		refused(t, exit.Usage, message, strings.Fields(args)...)
	}
}

func TestUserNamesStayText(t *testing.T) {
	settings := []string{"--override", "log.dirs=" + filepath.Join(t.TempDir(), "data")}
	user := func(args ...string) string {
		t.Helper()
		got := run(t, "secret", append(append([]string{"user"}, args...), settings...)...)
		if got.code != 0 {
			t.Fatal(got.err)
		}
		return got.out
	}
	const name, shown = "a\x1b[2J\nb", `a\x1b[2J\nb`
	if got := user("add", name); !strings.Contains(got, shown) {
		t.Errorf("add prints %q", got)
	}
	user("add", "管理者")
	if got, want := user("list"), shown+"  SCRAM-SHA-512  4096\n管理者       SCRAM-SHA-512  4096\n"; got != want {
		t.Errorf("list prints\n%q, want\n%q", got, want)
	}
	if got := user("delete", name); !strings.Contains(got, shown) {
		t.Errorf("delete prints %q", got)
	}
}

func TestUnknownBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		for _, args := range []string{
			"describe broker 7", "describe broker-logger 7", "alter broker 7 --add-config log.cleaner.threads=2", "alter broker-logger 7 --add-config root=INFO", "describe broker 99999999999",
		} {
			refused(t, exit.NotFound, "the ids of the live brokers are: 1", strings.Fields("config "+args)...)
		}
	})
}

func TestResetOffsetsOfUnknownGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "", "a\n", "produce", "orders")
		reset := []string{"group", "reset-offsets", "biling", "--topic", "orders", "--to-earliest"}
		if got := run(t, "", reset...); got.code != 0 || !strings.Contains(got.err, "there is no group biling; --execute would create it") {
			t.Errorf("without --execute: exit code %d, %s", got.code, got.err)
		}
		reset = append(reset, "--execute", "--json")
		if got := run(t, "", reset...); got.code != 0 || !strings.Contains(got.err, "there was no group biling, so this has created it") {
			t.Errorf("with --execute: exit code %d, %s", got.code, got.err)
		}
		if got := run(t, "", reset...); got.code != 0 || got.err != "" {
			t.Errorf("a group that exists: exit code %d, %s", got.code, got.err)
		}
	})
}

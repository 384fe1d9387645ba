package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
)

// terminalWith returns a terminal on which the user has typed some input.
func terminalWith(t *testing.T, input string) *os.File {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("this needs a pseudo terminal: %v", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	if err := unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	if _, err := keyboard.WriteString(input); err != nil {
		t.Fatal(err)
	}
	return terminal
}

// slowUser is a screen whose user thinks about a question for longer than the time limit of the command.
type slowUser struct{ questions int }

func (u *slowUser) Write(text []byte) (int, error) {
	if strings.Contains(string(text), "[y/N]") {
		u.questions++
		time.Sleep(cmdline.ZooKeeperLimit + time.Minute)
	}
	return len(text), nil
}

func TestRestoreWaitsForTheAnswer(t *testing.T) {
	b := startStoredBroker(t)
	backup := b.file + ".backup"
	succeed(t, "", "backup", backup, b.file)
	succeed(t, "", "topic", "create", "later")
	b.stop()
	for _, step := range []struct {
		args []string
		err  string
	}{
		{args: []string{backup}},
		{args: []string{"--from-logs"}},
		{args: []string{"--discard", "later"}, err: "later"}, // it has no stray logs, which only ZooKeeper can say
	} {
		synctest.Test(t, func(t *testing.T) {
			var user slowUser
			command := Command()
			command.SetArgs(append(append([]string{"restore"}, step.args...), b.file))
			command.SetIn(terminalWith(t, "y\n"))
			command.SetOut(&user)
			command.SetErr(&user)
			err := command.ExecuteContext(t.Context())
			if user.questions != 1 || (err == nil) != (step.err == "") || !strings.Contains(fmt.Sprint(err), step.err) {
				t.Errorf("restore %v has asked %d questions, and ends with %v", step.args, user.questions, err)
			}
		})
	}
}

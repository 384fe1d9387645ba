package single

import (
	"bytes"
	"os/exec"
	"testing"
)

func TestAProcessStaysOnItsCore(t *testing.T) {
	var cores []byte
	err := onCore(1, func() (err error) {
		cores, err = exec.Command("grep", "Cpus_allowed_list", "/proc/self/status").Output()
		return err
	})
	if err != nil || bytes.ContainsAny(cores, ",-") {
		t.Errorf("the process has %q, error %v; want one core", cores, err)
	}
}

package process

import (
	"fmt"
	"os"
	"os/exec"
)

// ServeIfAsked does not return if the benchmark has started this process as one of its servers or clients.
// mains has their main functions, by the first argument.
func ServeIfAsked(mains map[string]func(args []string) error) {
	if len(os.Args) < 2 || mains[os.Args[1]] == nil {
		return
	}
	if err := mains[os.Args[1]](os.Args[2:]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Self returns a command for ServeIfAsked.
func Self(args ...string) *exec.Cmd { return exec.Command("/proc/self/exe", args...) }

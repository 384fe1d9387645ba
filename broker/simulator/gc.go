package simulator

import (
	"os"
	"runtime/debug"
)

// init lets the garbage collector run less often, unless GOGC is set. Simulated brokers have a small heap and make much
// garbage. With Go's default, their tests need about a third more processor time.
func init() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

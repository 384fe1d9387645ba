package cli

import (
	"os"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/connect"
)

// TestMain keeps the tests away from the developer's own cluster.
func TestMain(m *testing.M) {
	os.Unsetenv(connect.ServersVariable)
	os.Unsetenv(connect.FileVariable)
	os.Unsetenv("GOGC") // scripts/test sets it, and then "start" would not tune the garbage collector
	m.Run()
}

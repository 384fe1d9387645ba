package cli

import (
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/connect"
)

// TestMain keeps the tests away from the developer's own cluster.
func TestMain(m *testing.M) {
	os.Unsetenv(connect.ServersVariable)
	os.Unsetenv(connect.FileVariable)
	os.Unsetenv("GOGC") // scripts/test sets it, and then "start" would not tune the garbage collector
	startSignalHandling()
	m.Run()
}

// startSignalHandling makes package signal start its goroutines, which never end. Otherwise a command would start them in a bubble.
func startSignalHandling() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	signal.Stop(signals)
}

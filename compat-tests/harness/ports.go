package harness

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// The ports that FreePort gives are below the kernel's range for outgoing connections and for listeners
// on port 0. So no other program gets one of them before the test's broker listens there.
// They are also above 10080, which is the highest port that browsers refuse.
const (
	firstPort  = 10_081
	endOfPorts = 20_000
)

// reservedPorts keeps the names of this process's ports until it ends. A name is an abstract Unix socket:
// it exists once in a network namespace, as a port does, and vanishes with its process.
var reservedPorts struct {
	sync.Mutex
	names []net.Listener
}

// FreePort returns a TCP port that is not in use. No other test gets it while this process runs.
func FreePort(t TB) int {
	t.Helper()
	for range 1000 {
		port := firstPort + rand.IntN(endOfPorts-firstPort)
		name, err := net.Listen("unix", fmt.Sprintf("@gracchus-test-port-%d", port))
		if err != nil {
			continue // another test has it
		}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			name.Close()
			continue
		}
		l.Close()
		reservedPorts.Lock()
		reservedPorts.names = append(reservedPorts.names, name)
		reservedPorts.Unlock()
		return port
	}
	t.Fatalf("no port between %d and %d is free", firstPort, endOfPorts)
	return 0
}

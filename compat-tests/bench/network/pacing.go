package network

import (
	"os"
	"strings"
)

// congestionControl is a kernel file. Each network namespace has its own. It names the default
// congestion control algorithm of TCP.
const congestionControl = "/proc/sys/net/ipv4/tcp_congestion_control"

// Paced reports whether a congestion control algorithm spreads packets over time, at the speed
// that it estimates for the path. BBR does. Between two programs on one machine the estimate
// can be wrong by any factor. Timers and waits are then added for a while, and can double what
// a broker needs.
func Paced(control string) bool { return strings.HasPrefix(control, "bbr") }

func CongestionControlled() string {
	content, _ := os.ReadFile(congestionControl)
	return strings.TrimSpace(string(content))
}

// WithoutPacing calls EnterOwnNamespace if TCP is paced here.
func WithoutPacing() error {
	if !Paced(CongestionControlled()) {
		return nil
	}
	return EnterOwnNamespace()
}

package harness

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// caller returns the id of the broker that has opened a connection, or nobody. It asks the kernel, because not every
// request names its broker, and TLS hides those that do.
func (c *Cluster) caller(conn net.Conn) int {
	socket := otherEnd(conn)
	for _, m := range c.Members {
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", m.pid.Load()))
		for _, file := range files {
			if target, err := os.Readlink(file); err == nil && target == socket {
				return m.ID
			}
		}
	}
	return nobody
}

// otherEnd returns the name that /proc has for the other socket of a local connection, or "".
func otherEnd(conn net.Conn) string {
	const local, remote, inode = 1, 2, 9 // columns
	port := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	from, to := port(conn.RemoteAddr()), port(conn.LocalAddr())
	// Java uses IPv6 sockets. A read can skip a line while other sockets close.
	for _, name := range []string{"tcp", "tcp6", "tcp", "tcp6"} {
		table, _ := os.ReadFile("/proc/net/" + name)
		for line := range strings.Lines(string(table)) {
			if !strings.Contains(line, from) {
				continue
			}
			if f := strings.Fields(line); len(f) > inode && strings.HasSuffix(f[local], from) && strings.HasSuffix(f[remote], to) {
				return "socket:[" + f[inode] + "]"
			}
		}
	}
	return ""
}

package harness

import (
	"encoding/binary"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// caller returns the id of the broker that has opened a connection, or nobody. It asks the kernel, because not every
// request names its broker, and TLS hides those that do.
func (c *Cluster) caller(conn net.Conn) int {
	inode, err := otherEnd(conn)
	if err != nil {
		c.t.Errorf("find the owner of a connection: %v", err)
	}
	if inode == 0 {
		return nobody
	}
	socket := fmt.Sprintf("socket:[%d]", inode)
	for _, m := range c.Members {
		p := m.process.Load()
		if p == nil || p.Ended() { // another broker may have its JVM now
			continue
		}
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.Pid()))
		for _, file := range files {
			if target, err := os.Readlink(file); err == nil && target == socket {
				return m.ID
			}
		}
	}
	return nobody
}

// socketQuery asks for one TCP socket. It is a netlink header and Linux's inet_diag_req_v2.
type socketQuery struct {
	Header           syscall.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	Ports            [2][2]byte // of the socket and of its peer
	Addresses        [2][16]byte
	_                uint32
	Cookie           int64
}

// otherEnd returns the inode of the other socket of a local connection, or 0 if that socket is closed. /proc/net/tcp has
// it too, but is too slow on a busy machine.
func otherEnd(conn net.Conn) (inode uint32, err error) {
	const sockDiagByFamily, inodeOffset = 20, syscall.SizeofNlMsghdr + 68
	q := socketQuery{Family: syscall.AF_INET, Protocol: syscall.IPPROTO_TCP, States: math.MaxUint32, Cookie: -1}
	q.Header = syscall.NlMsghdr{Len: uint32(binary.Size(q)), Type: sockDiagByFamily, Flags: syscall.NLM_F_REQUEST}
	for i, a := range []*net.TCPAddr{conn.RemoteAddr().(*net.TCPAddr), conn.LocalAddr().(*net.TCPAddr)} {
		binary.BigEndian.PutUint16(q.Ports[i][:], uint16(a.Port))
		copy(q.Addresses[i][:], a.IP.To4())
	}
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return 0, err
	}
	kernel := os.NewFile(uintptr(fd), "sock_diag")
	defer kernel.Close()
	if err := binary.Write(kernel, binary.NativeEndian, q); err != nil {
		return 0, err
	}
	response := make([]byte, 1024)
	if _, err := kernel.Read(response); err != nil || binary.NativeEndian.Uint16(response[4:]) != sockDiagByFamily {
		return 0, err
	}
	return binary.NativeEndian.Uint32(response[inodeOffset:]), nil
}

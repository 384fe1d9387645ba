package hostile

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The embedded ZooKeeper has no access control on the port that is open to tools. Any client
// there can write any znode. But an attacker must not be able to fill the memory except with
// znodes, and the broker must keep its session.
func TestZooKeeperPort(t *testing.T) {
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	t.Setenv(zookeeperVariable, address)
	v := start(t, "gracchus.zookeeper.listen="+address, "zookeeper.session.timeout.ms=18000")
	v.while("zookeeper's port")
	v.expectGrowth(manyClients)
	v.create("after")
	for _, bad := range []string{"panic", "level=ERROR", "session lost"} {
		if v.lines(bad) > 0 {
			t.Errorf("the log contains %q:\n%s", bad, v.Tail(40))
		}
	}
	// On a slow machine, the attacker's sessions expire during the test. Only they have the longest timeout.
	for line := range strings.Lines(v.Output()) {
		if strings.Contains(line, "expired") && !strings.Contains(line, " timeout=1m0s") {
			t.Errorf("the broker's session has expired: %s", line)
		}
	}
	v.expectStop()
}

// zookeeperVariable is the environment variable that tells the attacker the port.
const zookeeperVariable = "HOSTILE_ZOOKEEPER"

func zookeeperPort(v *target) func() {
	address := os.Getenv(zookeeperVariable)
	dial := func() net.Conn {
		c, err := net.DialTimeout("tcp", address, patience)
		if err != nil {
			v.t.Fatal(err)
		}
		c.SetDeadline(time.Now().Add(patience))
		return c
	}
	// Open a session with the longest timeout.
	connect := append(make([]byte, 12), 0, 1, 0, 0)
	connect = append(connect, make([]byte, 8)...)
	connect = append(binary.BigEndian.AppendUint32(connect, 16), make([]byte, 16)...)
	connect = framed(connect)
	const exists, getChildren = 3, 8
	request := func(op uint32, path string, watch byte) []byte {
		b := binary.BigEndian.AppendUint32(make([]byte, 4), op)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(path))), path...)
		return framed(append(b, watch))
	}
	noise := rand.New(rand.NewPCG(1, 2))
	return func() {
		for range 500 { // random bytes, with and without a session
			c := dial()
			if noise.IntN(2) == 0 {
				c.Write(connect)
			}
			b := make([]byte, noise.IntN(200))
			for i := range b {
				//lint:ignore SA4000 each call returns another number
				b[i] = byte(noise.Uint32()) & byte(noise.Uint32()) & byte(noise.Uint32())
			}
			c.Write(b)
			c.Close()
		}
		for range 5000 { // sessions that the client never closes
			c := dial()
			c.Write(connect)
			receive(c)
			c.Close()
		}
		together := func(n int, attack func(c net.Conn, i int)) {
			var all sync.WaitGroup
			for i := range n {
				c := dial()
				all.Go(func() { attack(c, i) })
			}
			all.Wait()
		}
		together(100, func(c net.Conn, _ int) { // frames that are announced but not sent
			c.Write(connect)
			receive(c)
			c.Write([]byte{0, 0x0f, 0xff, 0xff})
			c.Write(make([]byte, 1<<19))
		})
		question := request(getChildren, "/", 0)
		for len(question) < 1<<20 {
			question = append(question, question...)
		}
		together(50, func(c net.Conn, _ int) { // responses that the client requests but does not read
			c.Write(connect)
			c.SetWriteDeadline(time.Now().Add(time.Second))
			c.Write(question)
			c.Write(question)
		})
		together(50, func(c net.Conn, i int) { // watches on znodes that do not exist
			c.Write(connect)
			go io.Copy(io.Discard, c)
			path, out := make([]byte, 0, 1000), bufio.NewWriter(c)
			defer out.Flush()
			for n := range 200_000 {
				path = fmt.Appendf(path[:0], "/watched-%d-%d-%0100d", i, n, 0)
				if _, err := out.Write(request(exists, string(path), 1)); err != nil {
					return
				}
			}
		})
	}
}

// framed returns a frame with its size in front.
func framed(b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)
}

// Package floor is a server that does only the work that no broker can avoid. For a produce, it receives a frame,
// computes its checksum, and writes it to a file. For a fetch, it sends a range of a file with
// sendfile. It is a separate process, so its processor time is measured like a broker's. Its
// loop has only the system calls. Each connection has one thread, which blocks in them.
//
// A conversation begins with one of these lines:
//   - "write": Frames follow, each with its size in the first four bytes. The floor writes them to
//     the file, beginning at its start, and answers each frame with floorResponse bytes.
//   - "serve TOPIC FOLDER": The floor answers with a line. Consumers then find the partition in
//     this folder at the second address.
//   - "relay TOPIC": The same for an empty partition, to which clients can produce.
//   - "crowd PARTITIONS SYNCED": The floor answers with the address of a new listener for many clients; see floorCrowd.
//   - "greet FILE" and "decrypt FILE": The floor answers with the address of a new listener for TLS; see
//     tlsFloor.
package floor

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// Command is the argument that makes this program the floor.
const Command = "serve-floor"

// floorResponse is the size of the answer to a Produce request with one partition, in bytes.
const floorResponse = 60

// Like Gracchus, the floor allocates blocks ahead of large writes. Both sizes are in bytes.
const (
	floorLargeFrame = 64 << 10
	floorAhead      = 8 << 20
)

// Main is the main function of the floor process. Its argument is the file to write. It
// prints its two addresses, for conversations and for Kafka clients. It handles one
// conversation after the other, and ends when its standard input is closed.
func Main(args []string) error {
	if len(args) != 1 {
		return errors.New("one argument is needed: a file")
	}
	debug.SetGCPercent(-1)
	runtime.GOMAXPROCS(floorThreads)
	runtime.LockOSThread()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	forClients, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println(listener.Addr(), forClients.Addr())
	s := &floorServer{listener: forClients, folder: filepath.Dir(args[0])}
	go func() {
		fmt.Fprintln(os.Stderr, "floor:", s.accept())
		os.Exit(1)
	}()
	file, err := os.OpenFile(args[0], os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	buffer := make([]byte, 2<<20)
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		if err := converse(conn, int(file.Fd()), buffer, s); err != nil && !gone(err) {
			return err
		}
	}
}

func converse(conn net.Conn, file int, buffer []byte, s *floorServer) error {
	owned, err := blocking(conn)
	if err != nil {
		return err
	}
	defer owned.Close()
	socket := int(owned.Fd())
	var line []byte
	for one := make([]byte, 1); len(line) < 4096; line = append(line, one[0]) {
		if _, err := (rawsocket.Conn{Socket: socket}).Read(one); err != nil {
			return err
		}
		if one[0] == '\n' {
			break
		}
	}
	switch words := strings.SplitN(string(line), " ", 3); {
	case words[0] == "write":
		return floorWrites(rawsocket.Conn{Socket: socket}, file, buffer)
	case words[0] == "serve" && len(words) == 3:
		l, err := openFloorLog(words[2])
		if err != nil {
			return err
		}
		s.put(words[1], l)
		return rawsocket.Send(socket, []byte("serving\n"), 0)
	case words[0] == "relay" && len(words) == 2:
		p, err := newFloorRelay()
		if err != nil {
			return err
		}
		s.put(words[1], p)
		return rawsocket.Send(socket, []byte("serving\n"), 0)
	case words[0] == "crowd" && len(words) == 3:
		partitions, err := strconv.Atoi(words[1])
		if err != nil {
			return err
		}
		addr, err := openFloorCrowd(s.folder, partitions, words[2] == "true")
		if err != nil {
			return err
		}
		return rawsocket.Send(socket, []byte(addr+"\n"), 0)
	case len(words) > 1 && (words[0] == "greet" || words[0] == "decrypt"):
		serve := greetTLS
		if words[0] == "decrypt" {
			serve = func(conn *tls.Conn) error { return floorWrites(conn, file, buffer) }
		}
		_, certificate, _ := strings.Cut(string(line), " ")
		f, err := openTLSFloor(certificate, serve)
		if err != nil {
			return err
		}
		if s.tls != nil {
			s.tls.close()
		}
		s.tls = f
		go func() {
			if err := f.accept(); !errors.Is(err, net.ErrClosed) {
				fmt.Fprintln(os.Stderr, "floor:", err)
				os.Exit(1)
			}
		}()
		return rawsocket.Send(socket, []byte(f.listener.Addr().String()+"\n"), 0)
	}
	return fmt.Errorf("unknown conversation %q", line)
}

// blocking returns the file descriptor of a connection in blocking mode.
func blocking(conn net.Conn) (*os.File, error) {
	owned, err := conn.(*net.TCPConn).File()
	conn.Close()
	if err == nil {
		err = unix.SetNonblock(int(owned.Fd()), false)
	}
	return owned, err
}

func floorWrites(conn io.ReadWriter, file int, buffer []byte) error {
	response := make([]byte, 4+floorResponse)
	binary.BigEndian.PutUint32(response, floorResponse)
	var end, allocated int64
	for {
		frame, err := readFrame(conn, buffer)
		if err != nil {
			return err
		}
		binary.BigEndian.PutUint32(response[4:], crc32.Checksum(frame, wire.Castagnoli))
		if len(frame) >= floorLargeFrame && end+int64(len(frame)) > allocated {
			allocated = end + floorAhead
			allocateAhead(file, end, floorAhead)
		}
		if err := writeAt(file, frame, end); err != nil {
			return err
		}
		end += int64(len(frame))
		if _, err := conn.Write(response); err != nil {
			return err
		}
	}
}

// readFrame reads a frame into the buffer, and returns it without its size.
func readFrame(conn io.Reader, buffer []byte) ([]byte, error) {
	if _, err := io.ReadFull(conn, buffer[:4]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(buffer))
	if n > len(buffer) {
		return nil, fmt.Errorf("a frame of %d bytes is more than %d", n, len(buffer))
	}
	_, err := io.ReadFull(conn, buffer[:n])
	return buffer[:n], err
}

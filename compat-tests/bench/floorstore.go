package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
)

// The floor of tiered storage only copies bytes, with one request for each segment. It computes no checksum and no
// signature. An object is named as host:port/bucket/key.

// askStore sends a request to the store. body sends size bytes, and use gets the response's body.
func askStore(method, object string, size int64, body func(socket int) error, use func(io.Reader) error) error {
	host, path, _ := strings.Cut(object, "/")
	conn, err := net.Dial("tcp", host)
	if err != nil {
		return err
	}
	owned, err := blocking(conn)
	if err != nil {
		return err
	}
	defer owned.Close()
	raw := rawConn{socket: int(owned.Fd())}
	if _, err := fmt.Fprintf(raw, "%s /%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", method, path, host, size); err != nil {
		return err
	}
	if err := body(raw.socket); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(raw), nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, object, response.Status)
	}
	return use(response.Body)
}

// floorUploads sends a file to the store with sendfile, and then answers the client with a line.
func floorUploads(client int, object, name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return askStore(http.MethodPut, object, info.Size(),
		func(socket int) error { return sendFile(socket, int(file.Fd()), 0, int(info.Size())) },
		func(io.Reader) error { return send(client, []byte("stored\n"), 0) })
}

// floorDownloads passes an object on to the client, one buffer at a time.
func floorDownloads(client int, object string, buffer []byte) error {
	return askStore(http.MethodGet, object, 0, func(int) error { return nil }, func(body io.Reader) error {
		_, err := io.CopyBuffer(rawConn{socket: client}, body, buffer)
		return err
	})
}

// download reads an object through the floor, and returns its size.
func (f *floor) download(object string) (int64, error) {
	conn, err := f.dial("download " + object)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	// The structs hide the methods that would copy with a small buffer of their own.
	return io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{conn}, make([]byte, defaultFetch))
}

// copyOnce uploads the rolled segments of a topic, and reads them back.
func (f *floor) copyOnce(s *store, t *tieredTopic) (Values, error) {
	object := func(i int) string { return fmt.Sprintf("%s/%s/floor/%d", s.Addr, s.Bucket, i) }
	v := Values{}
	err := uploading.measure(v, f.pid(), t.bytes(), func() error {
		for i, file := range t.rolled {
			if _, err := f.put(fmt.Sprintf("upload %s %s", object(i), file)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return v, remoteReading.measure(v, f.pid(), t.bytes(), func() error {
		left := t.bytes()
		for i := range t.rolled {
			n, err := f.download(object(i))
			if err != nil {
				return err
			}
			left -= n
		}
		if left > 0 {
			return errors.New("the floor has sent too few bytes")
		}
		return nil
	})
}

package buckettest

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// serveKind handles a request normally. This file adds failures.

// Fault is a way in which the server fails. No fault changes a stored object.
type Fault string

// The faults. Those from Damaged on affect only downloads of objects.
const (
	None          Fault = ""
	Away          Fault = "away"           // closes the connection, and does nothing
	Busy          Fault = "busy"           // answers 503 SlowDown
	Hang          Fault = "hang"           // waits until the fault changes or the client gives up
	Denied        Fault = "denied"         // refuses the client's access key
	LostResponse  Fault = "lost response"  // does the work, and then closes the connection
	DamagedUpload Fault = "damaged upload" // changes a byte of an upload before it checks the checksum
	ErrorWithOK   Fault = "error with 200" // answers with status 200 and an <Error>, and does nothing
	LabelledHTML  Fault = "labelled HTML"  // does the work, but labels the response text/html
	Damaged       Fault = "damaged"        // changes the byte in the middle of the response
	Cut           Fault = "cut"            // closes the connection in the middle of the response
	Stall         Fault = "stall"          // hangs in the middle of the response
	Missing       Fault = "missing"        // answers NoSuchKey
	IgnoreRange   Fault = "ignore range"   // sends the whole object
)

// SetFault makes all requests fail in one way. None ends that.
func (s *Server) SetFault(fault Fault) { s.Inject(func(*http.Request) Fault { return fault }) }

// Inject lets a function choose the fault of each request. The server holds a lock while it calls the function, which
// must not wait or change the fault. nil ends all faults.
func (s *Server) Inject(choose func(*http.Request) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed) // wakes the requests that hang or stall
	s.choose = choose
	s.changed = make(chan struct{})
}

// SetDelay makes each request wait before the server handles it.
func (s *Server) SetDelay(delay time.Duration) { s.delay.Store(int64(delay)) }

// Key returns the key of the object that a request names, or "". The request's path is /BUCKET/KEY.
func Key(r *http.Request) string {
	_, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	return key
}

// fault returns the fault for a request, and a channel that the next call of Inject closes.
func (s *Server) fault(r *http.Request) (fault Fault, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.choose != nil {
		fault = s.choose(r)
	}
	return fault, s.changed
}

// ServeHTTP handles a request that names its bucket in the path, and not in the host name.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	// Read the body before any wait, because net/http notices that a client has left only after that. ReadFrom does not
	// grow a buffer that has MinRead bytes to spare.
	const maxPreallocated = 64 << 20
	body := bytes.NewBuffer(make([]byte, 0, min(r.ContentLength, maxPreallocated)+bytes.MinRead))
	_, err := body.ReadFrom(r.Body)
	hangUpIf(err != nil)
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body.Bytes()))
	err = async.Sleep(r.Context(), time.Duration(s.delay.Load()))
	hangUpIf(err != nil)
	fault, changed := s.fault(r)
	for fault == Hang {
		err := async.Wait(r.Context(), changed)
		hangUpIf(err != nil)
		fault, changed = s.fault(r)
	}
	if fault == DamagedUpload && r.Method == http.MethodPut {
		damage(body.Bytes())
	}
	switch {
	case fault == Away: // the connection is closed below
	case fault == Busy:
		Refuse(w, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
	case fault == Denied:
		Refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "The access key does not exist.")
	case fault == ErrorWithOK:
		Refuse(w, http.StatusOK, "InternalError", "We encountered an internal error.")
	case !confirmChecksum(w, r, body.Bytes()):
		Refuse(w, http.StatusBadRequest, "BadDigest", "The CRC32C does not match the calculated checksum.")
	case fault == LostResponse:
		s.serveKind(httptest.NewRecorder(), r)
	case fault == LabelledHTML:
		response := httptest.NewRecorder()
		s.serveKind(response, r)
		response.Header().Set("Content-Type", "text/html")
		relay(w, response)
	case fault != None && r.Method == http.MethodGet && Key(r) != "":
		s.failDownload(w, r, fault, changed)
	default:
		s.serveKind(w, r)
	}
	hangUpIf(fault == Away || fault == LostResponse)
}

// failDownload serves a download with a fault. It sends the body in two halves, so that Cut and Stall can act between them.
func (s *Server) failDownload(w http.ResponseWriter, r *http.Request, fault Fault, changed <-chan struct{}) {
	switch fault {
	case Missing:
		Refuse(w, http.StatusNotFound, "NoSuchKey", "The key does not exist.")
		return
	case IgnoreRange:
		r.Header.Del("Range")
	}
	response := httptest.NewRecorder()
	s.serveKind(response, r)
	data := response.Body.Bytes()
	succeeded := response.Code < http.StatusMultipleChoices
	if fault == Damaged && succeeded {
		damage(data)
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = w.Write(data[:len(data)/2])
	_ = http.NewResponseController(w).Flush()
	hangUpIf(fault == Cut)
	if fault == Stall {
		err := async.Wait(r.Context(), changed)
		hangUpIf(err != nil)
	}
	_, _ = w.Write(data[len(data)/2:])
}

// relay sends a recorded response to the client.
func relay(w http.ResponseWriter, response *httptest.ResponseRecorder) {
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes())
}

// confirmChecksum checks the CRC32C of an upload, and repeats it in the response. gofakes3 checks only MD5.
func confirmChecksum(w http.ResponseWriter, r *http.Request, body []byte) bool {
	const header = "X-Amz-Checksum-Crc32c"
	sent := r.Header.Get(header)
	if sent == "" || r.Method != http.MethodPut {
		return true
	}
	r.Header.Del(header) // gofakes3 would store the header, and return it also for a range of the object, where it is wrong
	w.Header().Set(header, sent)
	sum := crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))
	return sent == base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

// Refuse writes an error response of S3.
func Refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

func damage(data []byte) {
	if len(data) > 0 {
		data[len(data)/2] ^= 0xff
	}
}

// hangUpIf ends the handler and closes its connection.
func hangUpIf(condition bool) {
	if condition {
		panic(http.ErrAbortHandler)
	}
}

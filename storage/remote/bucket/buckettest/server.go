// Package buckettest is an S3 server for tests. It keeps one bucket in memory with gofakes3, and fails on demand.
// It checks the checksums of uploads, but no signatures. It also runs in a bubble of testing/synctest.
package buckettest

import (
	"bytes"
	"encoding/xml"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// The name and the region of the bucket, and keys for its clients.
const (
	Bucket          = "tiered"
	Region          = "us-east-1"
	AccessKeyID     = "test-access-key"
	SecretAccessKey = "test-secret-key"
)

// Server is an http.Handler with the API of S3. Any goroutine may call its methods. This file starts it, and gives tests
// direct access to its objects. The faults are in faults.go.
type Server struct {
	backend  *s3mem.Backend
	fake     http.Handler
	archived sync.Map     // the set of the keys of archived objects
	delay    atomic.Int64 // a time.Duration by which requests are delayed
	requests atomic.Int64

	mu       sync.Mutex
	endpoint string
	kind     Kind
	choose   func(*http.Request) Fault // decides how a request fails; may be nil
	changed  chan struct{}             // closed when choose is replaced
}

// New returns a server with an empty bucket. It does not listen yet.
func New() *Server {
	backend := s3mem.New()
	must(backend.CreateBucket(Bucket))
	anyClockSkew := gofakes3.WithTimeSkewLimit(0) // 0 turns the check of a request's time off
	fake := gofakes3.New(backend, gofakes3.WithoutVersioning(), anyClockSkew)
	return &Server{backend: backend, fake: fake.Server(), changed: make(chan struct{})}
}

// Start returns a server that listens on a loopback port until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New()
	t.Cleanup(s.Serve(listener))
	return s
}

// Serve serves a listener in the background. stop closes it and all its connections; the objects stay.
func (s *Server) Serve(listener net.Listener) (stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endpoint = "http://" + listener.Addr().String()
	server := &http.Server{Handler: s}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	return func() {
		_ = server.Close()
		serving.Wait()
	}
}

// Endpoint returns the URL of the last listener.
func (s *Server) Endpoint() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.endpoint
}

// Store returns the settings with which a client reaches the server's bucket.
func (s *Server) Store() remoteconfig.Store {
	return remoteconfig.Store{S3: remoteconfig.S3{
		Bucket: Bucket, Region: Region, Endpoint: s.Endpoint(), PathStyle: new(true),
		AccessKeyID: AccessKeyID, SecretAccessKey: SecretAccessKey,
	}}
}

// Requests returns how many requests have arrived.
func (s *Server) Requests() int64 { return s.requests.Load() }

// Keys returns the keys of all objects in ascending order.
func (s *Server) Keys() (keys []string) {
	list, err := s.backend.ListBucket(Bucket, nil, gofakes3.ListBucketPage{})
	must(err)
	for _, object := range list.Contents {
		keys = append(keys, object.Key)
	}
	return keys
}

// Uploads returns the keys of the first 1,000 unfinished multipart uploads.
func (s *Server) Uploads() []string {
	response := httptest.NewRecorder()
	s.fake.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/"+Bucket+"?uploads", nil))
	var list struct {
		Keys []string `xml:"Upload>Key"`
	}
	must(xml.Unmarshal(response.Body.Bytes(), &list))
	return list.Keys
}

// Object returns a copy of an object, or nil if it is missing.
func (s *Server) Object(key string) []byte {
	object, err := s.backend.GetObject(Bucket, key, nil)
	if err != nil {
		return nil
	}
	defer object.Contents.Close()
	data, err := io.ReadAll(object.Contents)
	must(err)
	return data
}

// SetObject stores an object.
func (s *Server) SetObject(key string, data []byte) {
	header := map[string]string{"Last-Modified": time.Now().UTC().Format(http.TimeFormat)}
	_, err := s.backend.PutObject(Bucket, key, header, bytes.NewReader(data), int64(len(data)), nil)
	must(err)
}

// DeleteObject removes an object.
func (s *Server) DeleteObject(key string) {
	_, err := s.backend.DeleteObject(Bucket, key)
	must(err)
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

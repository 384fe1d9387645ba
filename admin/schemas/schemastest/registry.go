// Package schemastest has records that Confluent's serializers for Python wrote, and a mock of the registry with
// their schemas. compat-tests/clients/record_schemas.py has recorded both.
package schemastest

import (
	"crypto/tls"
	_ "embed"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

//go:embed recorded.json
var recorded []byte

// Schema is a response of the registry.
type Schema struct {
	Schema     string      `json:"schema"`
	Type       string      `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
	Subject    string      `json:"subject,omitempty"`
}

// Reference names a schema that another one needs.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// Registry is a mock with the recorded schemas.
type Registry struct {
	*httptest.Server
	Records  map[string][]byte // by the names in record_schemas.py
	Requests atomic.Int64
	// Serialized makes the mock send a Protobuf schema as a descriptor in base64, instead of as the text of its .proto file.
	Serialized atomic.Bool
	// Instead is an optional handler that replaces the mock's own.
	Instead atomic.Pointer[http.HandlerFunc]
	CAFile  string // the certificate authority that clients must trust; set only with TLS

	mu        sync.Mutex
	responses map[string]Schema // by the URL's path, with "?subject=..." for those that need a subject
	texts     map[string]string // the text of a Protobuf schema, by its descriptor in base64
}

// UserInfo is the user and the password of a registry with TLS.
const UserInfo = "alice:se:cret"

// Start starts a registry that ends with the test. A secure one has TLS, and needs UserInfo.
func Start(tb testing.TB, secure bool) *Registry {
	tb.Helper()
	var file struct {
		Records   map[string][]byte
		Responses map[string]Schema
		Texts     map[string]string
	}
	if err := json.Unmarshal(recorded, &file); err != nil {
		tb.Fatal(err)
	}
	r := &Registry{Records: file.Records, responses: file.Responses, texts: file.Texts}
	r.Server = httptest.NewUnstartedServer(http.HandlerFunc(r.serve))
	r.Config.ErrorLog = log.New(io.Discard, "", 0)
	tb.Cleanup(r.Close)
	if !secure {
		r.Server.Start()
		return r
	}
	ca := tlsconftest.NewCA(tb, "registry CA")
	own := ca.Issue(tb, "registry", nil)
	certificate, err := tls.X509KeyPair([]byte(own.Certificates), []byte(own.Key))
	if err != nil {
		tb.Fatal(err)
	}
	r.CAFile = filepath.Join(tb.TempDir(), "ca.pem")
	if err := os.WriteFile(r.CAFile, []byte(ca.TrustStore().Certificates), 0o600); err != nil {
		tb.Fatal(err)
	}
	r.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: tls.RequestClientCert}
	r.StartTLS()
	return r
}

func (r *Registry) serve(w http.ResponseWriter, req *http.Request) {
	r.Requests.Add(1)
	if instead := r.Instead.Load(); instead != nil {
		(*instead)(w, req)
		return
	}
	if user, password, _ := req.BasicAuth(); req.TLS != nil && user+":"+password != UserInfo {
		http.Error(w, `{"error_code":401,"message":"Unauthorized"}`, http.StatusUnauthorized)
		return
	}
	r.mu.Lock()
	s, found := r.responses[req.URL.Path+"?subject="+req.URL.Query().Get("subject")]
	if !found {
		s, found = r.responses[req.URL.Path]
	}
	r.mu.Unlock()
	if !found {
		http.Error(w, `{"error_code":40403,"message":"Schema not found"}`, http.StatusNotFound)
		return
	}
	if text := r.texts[s.Schema]; text != "" && !r.Serialized.Load() {
		s.Schema = text
	}
	_ = json.NewEncoder(w).Encode(s) // only fails if the client has gone
}

// Add adds a schema under an id. It is also version 1 of a subject named after that id, such as "s7".
func (r *Registry) Add(id int32, s Schema) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.responses[fmt.Sprintf("/schemas/ids/%d", id)] = s
	r.responses[fmt.Sprintf("/subjects/s%d/versions/1", id)] = s
}

// AddInContext adds a schema as version 1 of a subject in a context, which is a separate namespace of the registry. A request
// for the id finds the schema only if it names the subject too.
func (r *Registry) AddInContext(context, subject string, id int32, s Schema) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Subject = ":." + context + ":" + subject
	r.responses[fmt.Sprintf("/schemas/ids/%d?subject=%s", id, subject)] = s
	r.responses["/subjects/"+s.Subject+"/versions/1"] = s
}

// Hang makes the registry take requests and never respond.
func (r *Registry) Hang() {
	r.Instead.Store(new(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		<-req.Context().Done()
		// Abort the connection. A plain return would send an empty response, which a client that is just giving up could still read.
		panic(http.ErrAbortHandler)
	})))
}

// Frame returns a record in Confluent's framing: a zero byte, the schema's id in four bytes, and the payload.
func Frame(id int32, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), payload...)
}

package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// fakeBroker answers questions about health, as package web does.
type fakeBroker struct{ works, serves, safe atomic.Bool }

func (b *fakeBroker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	yes, known := map[string]*atomic.Bool{"/healthz": &b.works, "/readyz": &b.serves, "/safe-to-stop": &b.safe}[r.URL.Path]
	if !known {
		http.NotFound(w, r)
		return
	}
	if !yes.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	if r.Header.Get("Accept") == "application/json" {
		fmt.Fprintf(w, `{"ok":%v}`, yes.Load())
	} else if !yes.Load() {
		fmt.Fprintln(w, "because of", r.URL.Path+"\nt-0\nt-1")
	}
}

func statusOf(t *testing.T, args ...string) (output string, code int, err error) {
	t.Helper()
	var out strings.Builder
	root := Command()
	root.SetArgs(append([]string{"status"}, args...))
	root.SetOut(&out)
	root.SetErr(io.Discard)
	err = root.Execute()
	var failure *exit.Error
	if errors.As(err, &failure) {
		return out.String(), failure.Code, failure.Err
	}
	if err != nil {
		return out.String(), 1, err
	}
	return out.String(), 0, nil
}

func TestStatus(t *testing.T) {
	b := &fakeBroker{}
	server := httptest.NewServer(b)
	defer server.Close()
	for _, test := range []struct {
		works, serves, safe bool
		args                string
		code                int
		says                string
	}{
		{true, true, true, "", 0, "can stop safely  yes"},
		{true, true, false, "", 0, "can stop safely  no: because of /safe-to-stop\n    t-0\n    t-1\n"},
		{true, true, false, "--safe-to-stop", exit.Unsafe, "serves clients   yes"},
		{true, false, false, "", exit.NotReady, "serves clients   no: because of /readyz"},
		{false, false, false, "--json", exit.NotReady, `"ok": false`},
	} {
		b.works.Store(test.works)
		b.serves.Store(test.serves)
		b.safe.Store(test.safe)
		output, code, err := statusOf(t, append(strings.Fields(test.args), "--url", server.URL)...)
		if code != test.code || err != nil || !strings.Contains(output, test.says) {
			t.Errorf("%+v: code %d, error %v, output %s", test, code, err, output)
		}
		if test.args == "--json" && !json.Valid([]byte(output)) {
			t.Errorf("this is no JSON: %s", output)
		}
	}
}

// With --wait, the command returns as soon as the broker is ready.
func TestStatusWaits(t *testing.T) {
	b := &fakeBroker{}
	b.works.Store(true)
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1) == 10 {
			b.serves.Store(true)
		}
		b.ServeHTTP(w, r)
	}))
	defer server.Close()
	if output, code, err := statusOf(t, "--url", server.URL, "--wait", "1m"); code != 0 || err != nil {
		t.Errorf("code %d, error %v, output %s", code, err, output)
	}
}

func TestStatusOfOthers(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	limited := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "try again in a minute", http.StatusTooManyRequests)
	}))
	defer limited.Close()
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	for _, test := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"--url", other.URL}, 1, "not the HTTP port of a Gracchus broker"},
		{[]string{"--url", limited.URL}, 1, "try again in a minute"},
		{[]string{"--url", closed.URL}, exit.Unreachable, "no broker responds"},
		{[]string{"--url", "ftp://x"}, exit.Usage, "it takes a URL"},
		{[]string{"--override", "metrics.listener=off", "--override", "log.dirs=" + t.TempDir()}, exit.Unreachable, "no broker runs in"},
		{[]string{"--command-config", "nowhere.properties"}, exit.Usage, "no such file"},
		{[]string{"nowhere.properties"}, exit.Usage, "no such file"},
	} {
		output, code, err := statusOf(t, test.args...)
		if code != test.code || !strings.Contains(fmt.Sprint(output, err), test.says) {
			t.Errorf("%v: code %d, error %v, output %q; want code %d and %q", test.args, code, err, output, test.code, test.says)
		}
	}
}

// A broker on this machine is asked through the socket in its log directory: without a login, and
// wherever its HTTP port is.
func TestStatusOnThisMachine(t *testing.T) {
	b := &fakeBroker{}
	b.works.Store(true)
	b.serves.Store(true)
	dir := t.TempDir()
	socket, err := net.Listen("unix", filepath.Join(dir, "gracchus.sock"))
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/url" {
			fmt.Fprintln(w, "http://127.0.0.1:9650")
			return
		}
		b.ServeHTTP(w, r)
	}))
	server.Listener.Close()
	server.Listener = socket
	server.Start()
	defer server.Close()
	output, code, err := statusOf(t, "--override", "log.dirs="+dir)
	if code != 0 || err != nil || !strings.HasPrefix(output, "The broker at http://127.0.0.1:9650\n") {
		t.Errorf("code %d, error %v, output %s", code, err, output)
	}
}

// The name and the password for a port with a login come from the file for Kafka's clients.
func TestStatusLogsIn(t *testing.T) {
	b := &fakeBroker{}
	b.works.Store(true)
	b.serves.Store(true)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "ada" || password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		b.ServeHTTP(w, r)
	}))
	defer server.Close()
	if _, code, err := statusOf(t, "--url", server.URL); code != 1 || !strings.Contains(fmt.Sprint(err), "--command-config") {
		t.Errorf("without a login: code %d, error %v", code, err)
	}
	file := filepath.Join(t.TempDir(), "client.properties")
	properties := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ada" password="secret";`
	if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	if output, code, err := statusOf(t, "--url", server.URL, "--command-config", file); code != 0 || err != nil {
		t.Errorf("with a login: code %d, error %v, output %s", code, err, output)
	}
}

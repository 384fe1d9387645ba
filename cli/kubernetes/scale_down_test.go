package kubernetes

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
)

// recordingJob returns a job, and the list of its commands and changes. objects has the API server's responses by path, such as "pods".
// The cluster has the brokers 10 to 13, and broker 20 of another release. Brokers 13 and 20 are down.
func recordingJob(t *testing.T, objects map[string]string, decommissionErr error) (job, func() string) {
	var mu sync.Mutex
	var events []string
	record := func(event string) {
		mu.Lock()
		defer mu.Unlock()
		events = append(events, strings.TrimSpace(event))
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, path, _ := strings.Cut(r.URL.Path, "/v1/namespaces/test/")
		if objects[path] == "" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPatch {
			record(string(body))
		}
		fmt.Fprint(w, objects[path])
	}))
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	account := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	writeFiles(t, account, map[string]string{"namespace": "test", "token": "secret", "ca.crt": string(ca)})
	api, err := kubeapi.InPod(account)
	if err != nil {
		t.Fatal(err)
	}
	run := func(_ context.Context, _ string, args ...string) (string, error) {
		if args[1] == "--json" {
			return `{"brokers": [{"id": 10, "running": true}, {"id": 11, "running": true}, {"id": 12, "running": true}, {"id": 13}, {"id": 20}]}`, nil
		}
		record(strings.Join(args, " "))
		if args[1] == "decommission" {
			return "", decommissionErr
		}
		return "", nil
	}
	j := job{api: api, name: "k", dirs: podconfig.Dirs{Run: t.TempDir()}, spec: podconfig.Spec{FirstBrokerID: 10}, throttle: "1MB", run: run, runQuietly: run, out: io.Discard}
	return j, func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(events, "; ")
	}
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700))
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

const (
	begun    = `{"metadata":{"annotations":{"gracchus/scale-down-from":"5","gracchus/scale-down-to":null}}}`
	resumed  = "cluster resume --throttle 1MB"
	emptied  = resumed + "; cluster decommission --execute --throttle 1MB 12 13"
	finished = `{"metadata":{"annotations":{"gracchus/scale-down-from":null,"gracchus/scale-down-to":null}}}`
)

func TestPrepareScaleDown(t *testing.T) {
	for name, c := range map[string]struct {
		brokers     int
		maintenance bool
		failure     error
		want        string
		refused     bool
	}{
		"same size":   {brokers: 5},
		"smaller":     {brokers: 2, want: begun + "; " + emptied + `; {"metadata":{"annotations":{"gracchus/scale-down-from":"5","gracchus/scale-down-to":"2"}}}`},
		"one is down": {brokers: 4, want: begun, refused: true},
		"impossible":  {brokers: 2, failure: errors.New("too few brokers"), want: begun + "; " + emptied, refused: true},
		"maintenance": {brokers: 2, maintenance: true, refused: true},
	} {
		set := fmt.Sprintf(`{"metadata": {"annotations": {"gracchus/topology": %q}}, "spec": {"replicas": 5}}`, withTopology(""))
		j, events := recordingJob(t, map[string]string{"statefulsets/k": set}, c.failure)
		j.self.Metadata.Annotations = map[string]string{topologyAnnotation: withTopology("")}
		j.spec.Maintenance = c.maintenance
		if err := j.prepare(t.Context(), c.brokers); (err != nil) != c.refused || events() != c.want {
			t.Errorf("%s: %v after %q, want %q", name, err, events(), c.want)
		}
	}
}

func TestFinishScaleDown(t *testing.T) {
	var set kubeapi.StatefulSet
	set.Spec.Replicas, set.Metadata.Annotations = 2, map[string]string{scaleDownFrom: "5"}

	j, events := recordingJob(t, map[string]string{"statefulsets/k": "{}"}, nil)
	want := emptied + "; " + finished
	if err := j.finishScaleDown(t.Context(), set); err != nil || events() != want {
		t.Errorf("%v after %q, want %q", err, events(), want)
	}

	j, events = recordingJob(t, map[string]string{"statefulsets/k": "{}"}, errors.New("new-0 has no leader"))
	if err := j.finishScaleDown(t.Context(), set); !strings.Contains(fmt.Sprint(err), "upgrade with brokers=5") || events() != emptied {
		t.Errorf("%v after %q, want the advice to bring the brokers back", err, events())
	}

	set.Spec.Replicas = 5 // the scale-down was given up
	j, events = recordingJob(t, map[string]string{"statefulsets/k": "{}"}, nil)
	if err := j.finishScaleDown(t.Context(), set); err != nil || events() != resumed+"; "+finished {
		t.Errorf("%v after %q, want the end of the moves", err, events())
	}
}

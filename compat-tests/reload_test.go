package compat

import (
	"crypto/tls"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// gracchus reload makes a running broker use a renewed certificate. systemctl reload runs it.
func TestReload(t *testing.T) {
	t.Parallel()
	authority := harness.NewCA(t, "authority")
	file := authority.Issue("broker", time.Hour)
	b := harness.StartGracchus(t, harness.Options{Properties: append(authority.Properties(file), "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0")})
	address := addressOf(b, "SSL")
	serial := func() string {
		c, err := tls.Dial("tcp", address, authority.Client(""))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return c.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	reload := func() (string, error) {
		said, err := exec.Command(harness.Binary(t), "reload", "--override", "log.dirs="+b.Options.Dirs[0]).CombinedOutput()
		return string(said), err
	}
	first := serial()
	if said, err := reload(); err != nil || said != "listener SSL: the files have not changed\n" {
		t.Errorf("nothing is new: %q, error %v", said, err)
	}

	authority.Issue("broker", time.Hour)
	if said, err := reload(); err != nil || said != "listener SSL uses new certificates\n" {
		t.Errorf("a renewed certificate: %q, error %v", said, err)
	}
	second := serial()
	if second == first {
		t.Error("the listener still has its old certificate")
	}

	authority.Issue("broker", -time.Minute)
	if said, err := reload(); err == nil || !strings.Contains(said, "expired on") {
		t.Errorf("an expired certificate: %q, error %v", said, err)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if said, err := reload(); err == nil || !strings.Contains(said, "no such file") {
		t.Errorf("a missing file: %q, error %v", said, err)
	}
	if err := os.WriteFile(file, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if said, err := reload(); err == nil || !strings.Contains(said, "listener SSL keeps its old certificates: ssl.keystore: "+file) {
		t.Errorf("a damaged file: %q, error %v", said, err)
	}
	if serial() != second {
		t.Error("the listener lost its certificate to a damaged file")
	}

	b.StopCleanly(t)
	if said, err := reload(); err == nil || !strings.Contains(said, "no broker runs in "+b.Options.Dirs[0]) {
		t.Errorf("a broker that is stopped: %q, error %v", said, err)
	}
}

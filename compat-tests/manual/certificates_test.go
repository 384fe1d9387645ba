package manual

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

var (
	newCertificate = regexp.MustCompile(`openssl req .*-out (\S+)`)
	signingCA      = regexp.MustCompile(` -CA (\S+)`)
)

// TestCertificates creates the certificates of each page, and checks them as strictly as Python 3.13 does by default.
func TestCertificates(t *testing.T) {
	openssl := harness.Fetch(t, "openssl")
	checked := 0
	for _, page := range allPages(t) {
		dir := t.TempDir()
		run := func(name string, args ...string) string {
			t.Helper()
			cmd := exec.Command(name, args...)
			cmd.Dir = dir
			return harness.Run(t, time.Minute, cmd)
		}
		for _, command := range certificateCommands(page) {
			run("bash", "-ec", "node=127.0.0.1\n"+command) // the guide to Kubernetes asks kubectl for this address
			ca := signingCA.FindStringSubmatch(command)
			if ca == nil {
				continue
			}
			certificate := newCertificate.FindStringSubmatch(command)[1]
			for _, purpose := range []string{"sslserver", "sslclient"} { // brokers are also clients of each other
				run(openssl, "verify", "-x509_strict", "-purpose", purpose, "-CAfile", ca[1], certificate)
			}
			if got := run(openssl, "x509", "-in", certificate, "-noout", "-ext", "basicConstraints"); !strings.Contains(got, "CA:FALSE") {
				t.Errorf("%s: the key of %s can sign other certificates:\n%s", page.Path, certificate, got)
			}
			checked++
		}
	}
	if checked < 3 {
		t.Errorf("found only %d certificates that a CA signs", checked)
	}
}

// certificateCommands returns the commands of a page that create a certificate, each in one line.
func certificateCommands(page *harness.Markdown) (commands []string) {
	for _, block := range page.Fenced() {
		for line := range strings.Lines(strings.ReplaceAll(block.Text, "\\\n", "")) {
			if newCertificate.MatchString(line) {
				commands = append(commands, line)
			}
		}
	}
	return commands
}

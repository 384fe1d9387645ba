package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestSecurityGuideWithOpenZooKeeper runs the ten commands of docs/guides/security.md without the settings that close
// ZooKeeper. The checks under "Check the result" must then have the opposite results. TestCommands in compat-tests/manual
// runs the page as it is written.
func TestSecurityGuideWithOpenZooKeeper(t *testing.T) {
	t.Parallel()
	replacements := []string{"export KAFKA_OPTS=", "UNUSED=", "zookeeper.set.acl=true", ""}
	// Other tests run at the same time, so the ports differ.
	for _, port := range []string{"9093", "9094", "2181"} {
		replacements = append(replacements, port, strconv.Itoa(harness.FreePort(t)))
	}
	script := "set -eu\ntrap 'kill $(jobs -p); wait' EXIT\n" + strings.NewReplacer(replacements...).Replace(tenCommands(t)+`
until grep -q "ZooKeeper is open" broker-1.log && grep -q "ZooKeeper is open" broker-2.log; do sleep 0.1; done
gracchus doctor server.properties --bootstrap-server localhost:9093 --command-config admin.properties 2>&1 || true
# Another user of the machine has neither the files nor KAFKA_OPTS.
echo new-secret | KAFKA_OPTS= timeout 20 gracchus user add admin --override zookeeper.connect=localhost:2181 2>&1 &&
  echo "the password of admin has changed" || echo "the password of admin stays ($?)"
cat broker-1.log broker-2.log
# Broker 2 needs the ZooKeeper of broker 1 to stop quickly.
kill %2 && wait %2
`)
	harness.Fetch(t, "openssl")
	dir := t.TempDir()
	if err := os.Symlink(harness.Binary(t), filepath.Join(dir, "gracchus")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	said := harness.Run(t, 2*time.Minute, cmd)
	if !regexp.MustCompile(`ZooKeeper at localhost:\d+ is\s+open`).MatchString(said) {
		t.Errorf("gracchus doctor does not warn:\n%s", said)
	}
	if !strings.Contains(said, "the password of admin has changed") {
		t.Errorf("the warning is not true:\n%s", said)
	}
}

// tenCommands returns the commands that start the cluster of the guide, with an empty line between them.
func tenCommands(t *testing.T) string {
	t.Helper()
	page := harness.Page(t, "docs/guides/security.md")
	_, section, _ := strings.Cut(string(page.Source), "\n## Secure a cluster in ten commands\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var commands []string
	for _, block := range harness.ParsePage(t, page.Path, []byte(section)).Fenced() {
		commands = append(commands, strings.Split(block.Text, "\n\n")...)
	}
	if len(commands) != 10 {
		t.Fatalf("%s has %d commands, and the heading says ten", page.Path, len(commands))
	}
	return strings.Join(commands, "\n\n")
}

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

// TestSecurityGuide runs the ten commands of docs/guides/security.md as they are written there. Only the ports
// differ, because other tests run at the same time.
func TestSecurityGuide(t *testing.T) {
	t.Parallel()
	said := runSecurityGuide(t, nil, `
consume() { gracchus consume "$@" --exit --bootstrap-server localhost:9093 --command-config alice.properties 2>&1; }
echo "alice reads $(consume greetings)"
consume others || true
echo "files that others can read: $(find . -maxdepth 1 ! -name . ! -type l -perm /077)."
`)
	for _, want := range []string{"alice reads hello\n", "no ACL allows this user to do that to topic others", "the password of admin stays (1)", "files that others can read: .\n", "ZooKeeper responds"} {
		if !strings.Contains(said, want) {
			t.Errorf("the commands did not print %q, but:\n%s", want, said)
		}
	}
	if strings.Contains(said, "can change passwords") {
		t.Errorf("there is a warning about ZooKeeper:\n%s", said)
	}
}

// Without the commands that secure ZooKeeper, the log and gracchus doctor warn.
func TestSecurityGuideWithOpenZooKeeper(t *testing.T) {
	t.Parallel()
	said := runSecurityGuide(t, []string{"export KAFKA_OPTS=", "UNUSED=", "zookeeper.set.acl=true", ""}, `
until grep -q "ZooKeeper is open" broker-1.log && grep -q "ZooKeeper is open" broker-2.log; do sleep 0.1; done
`)
	if !regexp.MustCompile(`ZooKeeper at localhost:\d+ is\s+open`).MatchString(said) {
		t.Errorf("gracchus doctor does not warn:\n%s", said)
	}
	if !strings.Contains(said, "the password of admin has changed") {
		t.Errorf("the warning is not true:\n%s", said)
	}
}

// runSecurityGuide runs the commands of the guide with some replacements, then more commands, and then
// gracchus doctor. It returns the output and the logs of the brokers.
func runSecurityGuide(t *testing.T, replacements []string, more string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(harness.Repository(), "docs/guides/security.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## A secured cluster in ten commands\n")
	_, section, _ = strings.Cut(section, "\n```\n")
	commands, _, found := strings.Cut(section, "\n```\n")
	if !found {
		t.Fatal("docs/guides/security.md has no such commands")
	}
	if n := len(strings.Split(commands, "\n\n")); n != 10 {
		t.Errorf("there are %d commands, and the heading says ten", n)
	}
	for _, port := range []string{"9093", "9094", "2181"} {
		replacements = append(replacements, port, strconv.Itoa(harness.FreePort(t)))
	}
	more += `
gracchus doctor server.properties --bootstrap-server localhost:9093 --command-config admin.properties 2>&1 || true
# Another user of the machine has neither the files nor KAFKA_OPTS.
echo new-secret | KAFKA_OPTS= timeout 20 gracchus user add admin --override zookeeper.connect=localhost:2181 2>&1 &&
  echo "the password of admin has changed" || echo "the password of admin stays ($?)"
cat broker-1.log broker-2.log
`
	harness.Fetch(t, "openssl")
	dir := t.TempDir()
	script := "set -eu\ntrap 'kill $(jobs -p); wait' EXIT\n" + strings.NewReplacer(replacements...).Replace(commands+"\n"+more)
	if err := os.Symlink(harness.Binary(t), filepath.Join(dir, "gracchus")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	return harness.Run(t, 2*time.Minute, cmd)
}

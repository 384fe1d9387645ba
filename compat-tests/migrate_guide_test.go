package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// machines lets the commands of docs/guides/migrate.md run for three brokers on this machine. Each has its own
// folders in place of /etc and /var, and functions take the place of systemctl and chown.
const machines = `set -eu
trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT
chown() { [ -d "$3" ]; }
systemctl() {
  local service=$3
  case $1 in
  enable)
    if [ "$service" = kafka ]; then
      "$kafka" broker "$machine/etc/kafka/server.properties" >>"$machine/kafka.log" 2>&1 &
    else
      gracchus start "$machine/etc/gracchus/server.properties" >>"$machine/gracchus.log" 2>&1 &
    fi
    echo $! >"$machine/$service.pid"
    ;;
  disable)
    kill "$(<"$machine/$service.pid")"
    wait "$(<"$machine/$service.pid")" || [ $? = 143 ]
    ;;
  esac
}
sleep() { command sleep 0.2; }
retry() {
  local deadline=$((SECONDS + 180)) said
  until said=$("$@" 2>&1); do
    if [ "$(jobs -pr | wc -l)" -lt 3 ] || [ $SECONDS -gt $deadline ]; then
      echo "$(jobs -pr | wc -l) of 3 brokers run, and $* says: $said"
      return 1
    fi
    command sleep 1
  done
}
`

// TestMigrationGuide runs the commands of docs/guides/migrate.md as they are written there: a cluster of three
// Kafka brokers becomes one of Gracchus, and one broker returns to Kafka.
func TestMigrationGuide(t *testing.T) {
	t.Parallel()
	blocks := harness.Page(t, "docs/guides/migrate.md").Blocks("TestMigrationGuide")
	if len(blocks) != 5 {
		t.Fatalf("docs/guides/migrate.md has %d blocks for this test, want 2 that check, 1 that replaces a broker, and 2 that go back", len(blocks))
	}
	check, replace, goBack := strings.Join(blocks[:2], "\n"), blocks[2], strings.Join(blocks[3:], "\n")
	dir, zookeeper := t.TempDir(), harness.ZooKeeper(t)
	harness.Kafka(t) // fetches it
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(harness.Run(t, time.Minute, exec.Command("find", dir, "-maxdepth", "2", "-name", "*.log", "-exec", "tail", "-v", "-n", "30", "{}", "+")))
		}
	})
	if err := os.Symlink(harness.Binary(t), filepath.Join(dir, "gracchus")); err != nil {
		t.Fatal(err)
	}
	script := machines + "kafka=" + filepath.Join(harness.Repository(), "scripts", "kafka") + "\n"
	var addresses []string
	on := func(id int, what, commands string) {
		machine := filepath.Join(dir, fmt.Sprint(id))
		script += fmt.Sprintf("\necho '== %s on machine %d'\nmachine=%s\nexport GRACCHUS_BOOTSTRAP_SERVER=%s\n", what, id, machine, addresses[id-1])
		script += strings.NewReplacer(" /etc/", " "+machine+"/etc/", " /var/", " "+machine+"/var/").Replace(commands) + "\n"
	}
	for id := 1; id <= 3; id++ {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t)))
		machine := filepath.Join(dir, fmt.Sprint(id))
		for _, folder := range []string{"etc/kafka", "etc/gracchus", "var/lib/kafka", "var/backups"} {
			if err := os.MkdirAll(filepath.Join(machine, folder), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		properties := []string{
			fmt.Sprintf("broker.id=%d", id), "listeners=PLAINTEXT://" + addresses[id-1], "log.dirs=" + machine + "/var/lib/kafka/logs", "zookeeper.connect=" + zookeeper,
			"offsets.topic.num.partitions=3", "zookeeper.connection.timeout.ms=60000", "group.initial.rebalance.delay.ms=0", "controlled.shutdown.retry.backoff.ms=200",
			fmt.Sprintf("metrics.listener=127.0.0.1:%d", harness.FreePort(t)),
		}
		if err := os.WriteFile(filepath.Join(machine, "etc/kafka/server.properties"), []byte(strings.Join(properties, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		on(id, "Kafka starts", "systemctl enable --now kafka")
	}
	on(1, "topics", `retry gracchus topic create orders --if-not-exists --partitions 3 --replication-factor 3 --config min.insync.replicas=2
retry gracchus check-migration --config /etc/kafka/server.properties
echo "before" | gracchus produce orders`)
	on(1, "Check", check)
	for _, id := range []int{2, 3, 1} {
		on(id, "Replace a broker", replace+fmt.Sprintf("\necho 'gracchus %d' | gracchus produce orders", id))
	}
	on(2, "Back to Kafka", goBack+"\necho 'kafka 2' | gracchus produce orders\ngracchus consume orders --group readers --from-beginning --max-messages 5\necho done")
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	said := harness.Run(t, 4*time.Minute, cmd)
	t.Log(said)
	for _, want := range []string{"Gracchus can replace the brokers of this cluster.", "before", "gracchus 2", "gracchus 3", "gracchus 1", "kafka 2", "done"} {
		if !strings.Contains(said, "\n"+want) && !strings.Contains(said, want+"\n") {
			t.Errorf("the commands did not print %q, but:\n%s", want, said)
		}
	}
}

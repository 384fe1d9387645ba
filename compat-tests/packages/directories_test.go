package packages

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestArchive starts the program of the archive with its server.properties, as a normal user.
func TestArchive(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("this needs root, to become another user")
	}
	const nobody = 65534
	dir := t.TempDir()
	const unpack = `chmod 755 .. && tar -xzf "$1"/*.tar.gz --strip-components 1 && chown -R "$2" .`
	cmd := exec.Command("sh", "-ec", unpack, "sh", release(t, "1.0.0", "archives"), fmt.Sprint(nobody))
	cmd.Dir = dir
	harness.Run(t, limit, cmd)
	cmd = exec.Command("setpriv", fmt.Sprint("--reuid=", nobody), fmt.Sprint("--regid=", nobody), "--clear-groups",
		"./gracchus", "start", "server.properties", "--override", "listeners=PLAINTEXT://127.0.0.1:0", "--override", "metrics.listener=off")
	cmd.Dir = dir
	p := harness.StartProcess(t, "gracchus", cmd)
	p.WaitFor(" msg=ready ", limit)
	if err := p.Signal(syscall.SIGTERM, limit); err != nil {
		t.Error(err)
	}
}

// TestPrivateTmp mounts /var/tmp as systemd does for a service with PrivateTmp=yes.
func TestPrivateTmp(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("this needs root, for mounts of its own")
	}
	private := filepath.Join(t.TempDir(), "systemd-private-1f-gracchus.service-AbC", "tmp")
	const service = `mkdir -p "$1" && mount --bind "$1" /var/tmp &&
		SYSTEMD_EXEC_PID=$$ exec "$2" start --override log.dirs=/var/tmp/kafka-logs --override listeners=PLAINTEXT://127.0.0.1:0 --override metrics.listener=off`
	p := harness.StartProcess(t, "gracchus", exec.Command("unshare", "--mount", "sh", "-ec", service, "sh", private, harness.Binary(t)))
	if said := p.WaitFor("PrivateTmp=yes| msg=ready ", limit)[0]; said != "PrivateTmp=yes" || p.Wait("it has refused the directory", limit) == nil {
		t.Errorf("the service does not refuse a directory that systemd deletes:\n%s", p.Output())
	}
}

// check-migration fails for the log directory of Kafka's sample file.
func TestMigrationFromTmp(t *testing.T) {
	zookeeper := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	startWith(t, "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0", "KAFKA_LOG_DIRS="+t.TempDir(), "KAFKA_GRACCHUS_ZOOKEEPER_LISTEN="+zookeeper)
	for dirs, want := range map[string]int{"/var/lib/kafka": 0, "/var/lib/kafka,/tmp/kafka-logs": 11, "logs": 11} {
		file := write(t, filepath.Join(t.TempDir(), "server.properties"), "log.dirs="+dirs+"\nzookeeper.connect="+zookeeper)
		cmd := exec.Command(harness.Binary(t), "check-migration", "--config", file)
		said, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != want || strings.Contains(string(said), "would not find the records") != (want != 0) {
			t.Errorf("log.dirs=%s: exit code %d, want %d\n%s", dirs, cmd.ProcessState.ExitCode(), want, said)
		}
	}
}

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
	dir := t.TempDir()
	shell(t, limit, dir, `tar -xzf "$DIST"/*.tar.gz --strip-components 1`, "DIST="+release(t, "1.0.0", "archives"))
	start := strings.Fields("./gracchus start server.properties --override listeners=PLAINTEXT://127.0.0.1:0 --override metrics.listener=off")
	if os.Geteuid() == 0 {
		const nobody = "65534"
		shell(t, limit, dir, "chmod 755 .. && chown -R "+nobody+" .")
		start = append([]string{"setpriv", "--reuid=" + nobody, "--regid=" + nobody, "--clear-groups"}, start...)
	}
	cmd := exec.Command(start[0], start[1:]...)
	cmd.Dir = dir
	p := harness.StartProcess(t, "gracchus", cmd)
	p.WaitFor(" msg=ready ", limit)
	if err := p.Signal(syscall.SIGTERM, limit); err != nil {
		t.Error(err)
	}
}

// TestPrivateTmp mounts /var/tmp as systemd does for a service with PrivateTmp=yes.
func TestPrivateTmp(t *testing.T) {
	needNamespaces(t)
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

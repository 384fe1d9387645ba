package service

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/sys/mounts"
)

func TestPrivateTmp(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mountinfo")
	const info = `20 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
21 20 0:30 / /tmp rw - tmpfs tmpfs rw
22 21 0:30 /systemd-private-1f-gracchus.service-AbC/tmp /tmp rw - tmpfs tmpfs rw
23 20 0:31 /var/tmp /var/tmp rw - tmpfs tmpfs rw
24 22 8:2 /kafka /tmp/bound\040disk rw - ext4 /dev/sdb1 rw
`
	if err := os.WriteFile(file, []byte(info), 0o600); err != nil {
		t.Fatal(err)
	}
	table := mounts.Read(file)
	for dir, refused := range map[string]bool{
		"/tmp/kafka-logs": true, "/tmp": true, "/var/tmp/a/b": true, "/srv/../tmp/a": true,
		"/tmp/bound disk/logs": false, "/tmpdata": false, "/var/lib/gracchus/data": false,
	} {
		if err := checkMounts(table, true, "log.dirs", []string{"/srv/disk", dir}); (err != nil) != refused {
			t.Errorf("%s: error %v, want a refusal: %v", dir, err, refused)
		}
	}
	if err := checkMounts(table[:2], true, "log.dirs", []string{"/tmp/kafka-logs"}); err != nil {
		t.Errorf("with the machine's /tmp: %v", err)
	}
}

func TestUnusable(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("/var/tmp/no-such-directory", link); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ dir, file, want string }{
		{"/tmp/kafka-logs", "/etc/kafka/server.properties", "PrivateTmp"},
		{"/tmp/kafka/logs", "/tmp/server.properties", "PrivateTmp"},
		{"/tmp/kafka-logs", "", "PrivateTmp"},
		{link + "/logs", link + ".properties", "is in /var/tmp"},
		{"logs", "/etc/kafka/server.properties", "relative"},
		{"/tmp/trial/logs", "/tmp/trial/server.properties", ""},
		{"/var/lib/kafka", "/tmp/server.properties", ""},
	} {
		if got := strings.Join(Unusable([]string{c.dir}, c.file), "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s in %s: got %q, want %q", c.dir, c.file, got, c.want)
		}
	}
}

package programs

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestLibrdkafka compares the position at the end of the log with the end offset. Programs do that to see that they have caught up.
func TestLibrdkafka(t *testing.T) {
	s := startSite(t, volatile)
	s.write(numbered("old", 100)...)
	s.cutPower()
	program := s.start("librdkafka", t.TempDir(), s.python("python", "librdkafka/position.py"))
	s.expect(program, "records", 100)
	s.expect(program, "position", int(s.end(input)))

	s.write("new")
	program.WaitFor(`^got new$`, s.limit)
	s.requireGap(input, 100)
}

// TestKafkaJS counts the fetches of a consumer at the end of the log. The broker should hold each one for five seconds.
func TestKafkaJS(t *testing.T) {
	s := startSite(t, volatile)
	node := harness.Fetch(t, "kafkajs")
	folder := t.TempDir() // Node.js looks for the libraries beside the source
	s.require("copy the program", os.CopyFS(folder, os.DirFS(testdata("kafkajs"))))
	s.require("link the libraries", os.Symlink(filepath.Join(node, "node_modules"), filepath.Join(folder, "node_modules")))

	s.write(numbered("old", 100)...)
	s.cutPower()
	program := s.start("KafkaJS", folder, exec.Command(filepath.Join(node, "bin", "node"), "fetches.ts", s.broker.Addr, "old-099"))
	if fetches := s.number(program, "fetches"); fetches > 5 {
		t.Errorf("KafkaJS has fetched %d times in ten seconds, want at most 5", fetches)
	}

	s.write("new")
	program.WaitFor(`^got new$`, s.limit)
	s.requireGap(input, 100)
}

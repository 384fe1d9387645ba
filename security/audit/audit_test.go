package audit

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func event() Event {
	return Event{Principal: protocol.User("alice"), Host: "10.0.0.1", Listener: "SASL_SSL", Operation: acl.Write, Type: acl.Topic,
		Name: "orders", API: protocol.Produce, ClientID: "app"}
}

func TestRecord(t *testing.T) {
	var out bytes.Buffer
	l, err := Open(Config{BrokerLog: slog.New(slog.NewTextHandler(&out, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	e := event()
	l.Record(&e)
	if want := `msg=denied principal=User:alice host=10.0.0.1 operation=Write resource=Topic:orders api=Produce client=app listener=SASL_SSL` + "\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("the line is %s", out.String())
	}
	out.Reset()
	e.Allowed = true
	if l.Record(&e); out.Len() != 0 {
		t.Errorf("allowed operations are logged: %s", out.String())
	}
	// Names cannot forge lines or fields.
	e.Allowed, e.Name, e.ClientID = false, "x\ntime=now msg=allowed", strings.Repeat("y", 10_000)+"\n"
	l.Record(&e)
	if text := out.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, `resource="Topic:x\ntime=now msg=allowed"`) || len(text) > 1000 {
		t.Errorf("the line is %s", text)
	}
}

func TestLimit(t *testing.T) {
	var out bytes.Buffer
	l, err := Open(Config{Allowed: true, BrokerLog: slog.New(slog.NewTextHandler(&out, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	e := event()
	e.Allowed = true
	for range 10 * loglimit.Lines {
		l.Record(&e)
	}
	if n := strings.Count(out.String(), "\n"); n != loglimit.Lines {
		t.Errorf("%d lines", n)
	}
}

// TestFile checks that Close writes all lines.
func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	l, err := Open(Config{File: path, BrokerLog: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	e := event()
	for range 100 {
		l.Record(&e)
	}
	l.Close()
	expect(t, path, "msg=denied principal=User:alice", 100)
}

// TestRotation renames the file while it is open. The next line goes to a new one.
func TestRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	f := &file{path: path, log: slog.New(slog.DiscardHandler)}
	open := f.write(nil, []byte("first\n"))
	open = f.write(open, []byte("first\n"))
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	open = f.write(open, []byte("second\n"))
	open.Close()
	expect(t, path+".1", "first", 2)
	expect(t, path, "second", 1)
}

func expect(t *testing.T, path, text string, lines int) {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil || strings.Count(string(got), text) != lines || strings.Count(string(got), "\n") != lines {
		t.Errorf("%s has %q, %v; want %d lines with %q", path, got, err, lines, text)
	}
}

func TestUnwritable(t *testing.T) {
	if _, err := Open(Config{File: filepath.Join(t.TempDir(), "missing", "audit.log"), BrokerLog: slog.New(slog.DiscardHandler)}); err == nil || !strings.Contains(err.Error(), "gracchus.audit.log.file") {
		t.Errorf("error %v", err)
	}
}

package audit

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

func author(user string) *Author {
	return &Author{Principal: protocol.User(user), Host: "10.0.0.1", ClientID: "app", Listener: "SASL_SSL", API: protocol.DeleteTopics}
}

// openLog returns a log, and the broker's log. The caller closes the log.
func openLog(t *testing.T, cfg Config) (*Log, *bytes.Buffer) {
	t.Helper()
	out := &bytes.Buffer{}
	cfg.BrokerLog = slog.New(slog.NewTextHandler(out, nil))
	l, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return l, out
}

func TestLinesAreShortAndLeaveNoValueOut(t *testing.T) {
	l, out := openLog(t, Config{})
	defer l.Close()
	long := strings.Repeat("\x00\n", 20_000)
	c := &Change{Resource: long, Result: Done, Reason: long}
	for range 100 {
		c.Values = append(c.Values, Value{Name: long, Old: &long, New: &long})
	}
	c.Values = append(c.Values, Value{Name: "url", New: new("https://me:hu/sh@host/a?key=hush result=refused")})
	l.RecordChange(&Author{Principal: protocol.User(long), ClientID: long, Browser: long}, c)
	for line := range strings.Lines(out.String()) {
		if len(line) > 32<<10 || !strings.HasPrefix(line, "time=") || !strings.Contains(line, " part=") {
			t.Fatalf("a line has %d bytes: %.200s", len(line), line)
		}
	}
	if !strings.HasSuffix(out.String(), ` new.url="https://[hidden]@host/a?[hidden] result=refused"`+"\n") {
		t.Errorf("the log ends with %s", out.Bytes()[out.Len()-200:])
	}
}

func TestFloodHidesNoOtherChange(t *testing.T) {
	large := []Value{{Name: "v", New: new(strings.Repeat("x", maxValue))}}
	for k, flood := range map[kind]*Change{
		usualChanges:   {Result: Done, Values: large},
		routineChanges: {Result: Done, Values: large, IsRoutine: true},
		refusedChanges: {Result: Refused, Values: large},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, out := openLog(t, Config{})
			defer l.Close()
			const sent = 20_000
			mallory := author("mallory")
			for i := range sent {
				mallory.ClientID = fmt.Sprint(i)
				l.RecordChange(mallory, flood)
			}
			if out.Len() > int(allowances[k].burst) {
				t.Errorf("kind %d: the flood has written %d bytes", k, out.Len())
			}
			missing := sent - strings.Count(out.String(), "\n")
			out.Reset()
			l.RecordChange(author("alice"), flood)
			if k != usualChanges {
				l.RecordChange(mallory, &Change{Result: Done, Values: large})
			}
			time.Sleep(time.Hour)
			l.RecordChange(mallory, flood)
			text := out.String()
			counts := strings.Contains(text, fmt.Sprintf(`msg="lines are missing" lines=%d `, missing))
			wantOfMallory := 2
			if k == usualChanges {
				wantOfMallory = 1
			}
			if !counts || !strings.Contains(text, "User:alice") || strings.Count(text, "msg=change principal=User:mallory") != wantOfMallory {
				t.Errorf("kind %d: %d lines are missing, and the log has %s", k, missing, text)
			}
		})
	}
}

func TestAccountsAreBounded(t *testing.T) {
	l, out := openLog(t, Config{})
	defer l.Close()
	mallory := author("mallory")
	for i := range 5 * maxAccounts {
		mallory.Host = fmt.Sprint("host", i)
		l.RecordChange(mallory, &Change{Result: Refused})
	}
	l.RecordChange(author("alice"), &Change{Result: Refused})
	if n := len(l.budgets.balances); n > maxAccounts+2 || !strings.Contains(out.String(), "User:alice") {
		t.Errorf("there are %d accounts, or alice's line is missing", n)
	}
}

func TestLargeRequestLosesNoLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	l, _ := openLog(t, Config{File: path})
	c := &Change{Resource: "Topic:" + strings.Repeat("t", 249), Result: Done}
	for range 10 {
		c.Values = append(c.Values, Value{Name: "max.compaction.lag.ms", Old: new("9223372036854775807")})
	}
	for range 10_000 {
		l.RecordChange(author("alice"), c)
	}
	l.Close()
	expect(t, path, "msg=change ", 10_000)
}

func TestSlowDiskDropsDecisionsFirst(t *testing.T) {
	f := &file{} // nothing writes its queue
	decisions := queueWriter{f, maxQueuedForDecisions}
	for range 3 {
		decisions.Write(make([]byte, maxQueuedForDecisions))
	}
	queueWriter{f, maxQueuedForChanges}.Write([]byte("change\n"))
	if rest := string(f.takeQueued()[maxQueuedForDecisions:]); !strings.HasPrefix(rest, "change\n") || !strings.Contains(rest, "lines=2 ") {
		t.Errorf("the queue ends with %.200q", rest)
	}
}

func TestFullFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	synctest.Test(t, func(t *testing.T) {
		l, out := openLog(t, Config{File: path, MaxBytes: 10})
		record := func(resource string) {
			l.RecordChange(author("alice"), &Change{Resource: resource, Result: Done})
			time.Sleep(2 * recheckEvery)
			synctest.Wait()
		}
		record("first")
		record("second")
		if err := os.Rename(path, path+".1"); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * recheckEvery)
		record("third")
		l.Close()
		expect(t, path+".1", "resource=first", 1)
		expect(t, path, "resource=third", 1)
		if text := out.String(); !strings.Contains(text, "gracchus.audit.log.max.bytes") || !strings.Contains(text, "resource=second") {
			t.Errorf("the broker's log has %s", text)
		}
	})
}

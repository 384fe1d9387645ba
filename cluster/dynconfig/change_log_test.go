package dynconfig_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// changeLines returns the ends of the lines about changed configurations since the last call.
func (f *callbackLog) changeLines() (lines []string) {
	synctest.Wait()
	for line := range strings.Lines(f.log.String()) {
		if _, end, found := strings.Cut(line, `level=INFO msg="a configuration has changed" `); found {
			lines = append(lines, strings.TrimSpace(end))
		}
	}
	f.log.Reset()
	return lines
}

func TestChangesAreLogged(t *testing.T) {
	withTestCluster(t, nil, func(c *testCluster) {
		c.set(zkmeta.UserConfig("old"), map[string]string{"producer_byte_rate": "1"})
		f, stop := c.startWatcher()
		defer stop()
		f.Reload("t")
		if lines := f.changeLines(); len(lines) > 0 {
			c.Errorf("nothing has changed, and the log has %q", lines)
		}
		for _, change := range []struct {
			entity zkmeta.ConfigEntity
			values map[string]string
			want   string
		}{
			{zkmeta.TopicConfig("t"), map[string]string{"retention.ms": "5", "x": "secret"}, `entity=topics/t values="retention.ms=5 x=[hidden]"`},
			{zkmeta.TopicConfig("t"), nil, `entity=topics/t values=""`},
			{zkmeta.TopicConfig("t"), map[string]string{"retention.ms": "long"}, ``},
			{zkmeta.UserConfig("a"), map[string]string{"SCRAM-SHA-256": "salt=secret", "consumer_byte_rate": "9"}, `entity=users/a values="SCRAM-SHA-256=[hidden] consumer_byte_rate=9"`},
			{zkmeta.IPConfig("10.0.0.1"), map[string]string{"connection_creation_rate": "3\n"}, `entity=ips/10.0.0.1 values="connection_creation_rate=3\n"`},
			{zkmeta.BrokerConfig(1), map[string]string{"custom": "secret", "listener.name.a.ssl.key.password": "secret", "log.retention.ms": "7"},
				`entity=brokers/1 values="custom=[hidden] listener.name.a.ssl.key.password=[hidden] log.retention.ms=7"`},
			{zkmeta.BrokerConfig(2), map[string]string{"log.retention.ms": "7"}, ``},
		} {
			c.set(change.entity, change.values)
			if got := strings.Join(f.changeLines(), "\n"); got != change.want {
				c.Errorf("%v: logged %s, want %s", change.entity, got, change.want)
			}
		}
	})
}

func TestLogOfChangesIsBounded(t *testing.T) {
	withTestCluster(t, nil, func(c *testCluster) {
		f, stop := c.startWatcher()
		defer stop()
		quota := map[string]string{"producer_byte_rate": "1"}
		for i := range loglimit.Lines + 7 {
			c.set(zkmeta.UserConfig(fmt.Sprint(i, strings.Repeat("x", 5000))), quota)
		}
		c.set(zkmeta.TopicConfig("t"), nil)
		lines := f.changeLines()
		if len(lines) != loglimit.Lines+1 || len(lines[0]) > 400 || !strings.Contains(lines[loglimit.Lines], "topics/t") {
			c.Fatalf("%d lines, want %d short ones about users and one about the topic: %.500q", len(lines), loglimit.Lines, lines)
		}
		time.Sleep(loglimit.Window)
		c.set(zkmeta.UserConfig("last"), quota)
		if lines := f.changeLines(); len(lines) != 1 || !strings.HasSuffix(lines[0], "not_logged_before=7") {
			c.Errorf("logged %q, want one line that counts 7 others", lines)
		}
	})
}

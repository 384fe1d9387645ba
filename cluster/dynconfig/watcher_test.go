package dynconfig_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// callbackLog is a Watcher with a log of its callbacks.
type callbackLog struct {
	*dynconfig.Watcher
	session *session.Client
	calls   []string
	log     strings.Builder
}

// startWatcher starts a Watcher with its own session. It continues to work after the
// session expires.
func (c *testCluster) startWatcher() (f *callbackLog, stop func()) {
	f = &callbackLog{}
	var err error
	f.session, err = session.New(session.Config{Servers: []string{"zookeeper:2181"}, SessionTimeout: 10 * time.Second, Dial: c.dial})
	c.ok(err)
	f.Watcher, err = dynconfig.NewWatcher(dynconfig.WatcherOptions{
		BrokerID: 1,
		Logger:   slog.New(slog.NewTextHandler(&f.log, nil)),
		Topic: func(topic string, overrides map[string]string) {
			f.calls = append(f.calls, fmt.Sprint(topic, overrides))
		},
		Broker: func(context.Context) error {
			f.calls = append(f.calls, fmt.Sprint("retention ", c.settings.Broker().Log.RetentionMS))
			return nil
		},
		Entity: func(entity zkmeta.ConfigEntity, values map[string]string) {
			f.calls = append(f.calls, fmt.Sprint(entity.String(), values))
		},
	}, zkmeta.New(f.session).Configs, c.settings)
	c.ok(err)
	f.session.OnSession(f.Watcher.OnSession)
	c.ok(f.session.Start(c.ctx))
	c.ok(f.Start(c.ctx))
	return f, func() {
		if err := f.Stop(context.Background()); err != nil {
			c.Error(err)
		}
		f.session.Stop(context.Background())
	}
}

// expect compares the callbacks since the last call, in any order.
func (f *callbackLog) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	slices.Sort(f.calls)
	slices.Sort(want)
	if !slices.Equal(f.calls, want) {
		t.Errorf("calls %q, want %q", f.calls, want)
	}
	f.calls = nil
}

// expire ends the session of the watcher. Another one begins.
func (f *callbackLog) expire(c *testCluster) {
	c.Helper()
	id, password := f.session.SessionPassword()
	cfg := session.Config{Servers: []string{"zookeeper:2181"}, SessionTimeout: 10 * time.Second, Dial: c.dial}
	c.ok(session.CloseSession(c.ctx, cfg, id, password))
}

func TestChangesAreHeard(t *testing.T) {
	withTestCluster(t, nil, func(c *testCluster) {
		a, b := zkmeta.TopicConfig("a"), zkmeta.TopicConfig("b")
		c.set(a, map[string]string{"retention.ms": "1000"})
		f, stop := c.startWatcher()
		defer stop()
		f.expect(c.T, "retention 604800000") // logs that are opened later read the topic's configuration

		c.set(a, map[string]string{"retention.ms": "2000"})
		f.expect(c.T, "amap[retention.ms:2000]")
		c.set(b, map[string]string{"segment.ms": "5"})
		f.expect(c.T, "bmap[segment.ms:5]")
		c.set(a, map[string]string{"retention.ms": "3000"})
		c.set(b, map[string]string{"retention.ms": "4000"})
		f.expect(c.T, "amap[retention.ms:3000]", "bmap[retention.ms:4000]")

		// The dynamic defaults of all brokers, then this broker's own values, and then a
		// property that cannot be changed dynamically.
		c.set(zkmeta.DefaultConfig(zkmeta.BrokerEntities), map[string]string{"log.retention.ms": "60000"})
		f.expect(c.T, "retention 60000")
		c.set(zkmeta.BrokerConfig(1), map[string]string{"log.retention.ms": "70000", "broker.id": "9"})
		f.expect(c.T, "retention 70000")
		c.set(zkmeta.BrokerConfig(2), map[string]string{"log.retention.ms": "80000"})
		f.expect(c.T)

		// An unreadable notification may be about any entity, so all are read.
		zk := c.zk.Session()
		for _, data := range []string{"", "{}", `{"version":2,"entity_path":"nonsense"}`} {
			_, err := zk.Do1(c.ctx, 0, session.Create(zkmeta.ConfigChangesPath+"/config_change_", []byte(data), session.PersistentSequential))
			c.ok(err)
			f.expect(c.T, "retention 70000")
		}
		c.set(a, map[string]string{"retention.ms": "5000"})
		f.expect(c.T, "amap[retention.ms:5000]")

		// A topic is read again on request, and everything if the broker's defaults are.
		f.Reload("a")
		f.expect(c.T, "amap[retention.ms:5000]")
		f.ReloadAll()
		f.expect(c.T, "retention 70000")

		f.expire(c) // a new session has no watch
		f.expect(c.T)
		c.set(a, map[string]string{"retention.ms": "6000"})
		f.expect(c.T, "amap[retention.ms:6000]")
		c.set(a, map[string]string{"retention.ms": "7000"})
		f.expect(c.T, "amap[retention.ms:7000]")
	})
}

// All users, client ids and addresses are loaded at start, and followed after that. No removal is
// missed, even if its notification was deleted too early.
func TestClientEntities(t *testing.T) {
	withTestCluster(t, nil, func(c *testCluster) {
		alice, app := zkmeta.UserConfig("alice b"), zkmeta.UserConfig("alice b").WithClient("app")
		others := zkmeta.DefaultConfig(zkmeta.UserEntities).WithDefaultClient()
		quota := func(rate string) map[string]string { return map[string]string{"producer_byte_rate": rate} }
		for _, e := range []zkmeta.ConfigEntity{app, others, zkmeta.ClientConfig("c"), zkmeta.IPConfig("10.0.0.1")} {
			c.ok(c.zk.Configs.Set(c.ctx, e, quota("1"))) // without a notification
		}
		f, stop := c.startWatcher()
		defer stop()
		f.expect(c.T, "retention 604800000",
			"users/alice%20b/clients/appmap[producer_byte_rate:1]", "users/<default>/clients/<default>map[producer_byte_rate:1]",
			"clients/cmap[producer_byte_rate:1]", "ips/10.0.0.1map[producer_byte_rate:1]")

		c.set(alice, map[string]string{"SCRAM-SHA-256": "secret"})
		f.expect(c.T, "users/alice%20bmap[SCRAM-SHA-256:secret]")
		c.set(app, nil)
		f.expect(c.T, "users/alice%20b/clients/appmap[]")

		// A notification is deleted at once, as by a broker whose clock is wrong.
		missed := func() {
			gone := zkmeta.ConfigChangesPath + "/config_change_0000000099"
			_, err := c.zk.Session().Do1(c.ctx, 0, session.Multi(session.Create(gone, nil, session.Persistent), session.Delete(gone, session.AnyVersion)))
			c.ok(err)
		}
		_, err := c.zk.Session().Do1(c.ctx, 0, session.Delete(zkmeta.ClientConfig("c").Path(), session.AnyVersion))
		c.ok(err)
		missed()
		f.expect(c.T, "retention 604800000", "users/alice%20bmap[SCRAM-SHA-256:secret]",
			"users/<default>/clients/<default>map[producer_byte_rate:1]", "clients/cmap[]", "ips/10.0.0.1map[producer_byte_rate:1]")
		c.ok(c.zk.Configs.Set(c.ctx, alice, nil))
		missed()
		f.expect(c.T, "retention 604800000", "users/alice%20bmap[]", "users/<default>/clients/<default>map[producer_byte_rate:1]", "ips/10.0.0.1map[producer_byte_rate:1]")
		c.set(alice, map[string]string{"SCRAM-SHA-256": "secret"})
		f.expect(c.T, "users/alice%20bmap[SCRAM-SHA-256:secret]")

		// What cannot be read stays as it was, and is not in the log.
		c.write(alice, `{"version":1,"config":{"SCRAM-SHA-256":["secret"]}}`)
		f.expect(c.T)
		if _, err := c.zk.Configs.Get(c.ctx, alice); err == nil || strings.Contains(err.Error(), "secret") {
			c.Errorf("the error is %v", err)
		}
	})
}

func TestTopicConfigs(t *testing.T) {
	withTestCluster(t, nil, func(c *testCluster) {
		for topic, data := range map[string]string{
			"plain": `{"version":1,"config":{"segment.ms":"5"}}`, "number": `{"version":1,"config":{"retention.ms":-1}}`,
			"broken": `{"version":1,"config":`, "invalid": `{"version":1,"config":{"retention.ms":"for ever"}}`,
		} {
			c.write(zkmeta.TopicConfig(topic), data)
		}
		overrides, err := dynconfig.TopicConfigs(c.ctx, c.zk.Configs)
		c.ok(err)
		if len(overrides) != 4 || fmt.Sprint(overrides["plain"].Values, overrides["number"].Values) != "map[segment.ms:5] map[retention.ms:-1]" {
			c.Errorf("configurations %v, want 4 with segment.ms=5 for plain and retention.ms=-1 for number", overrides)
		}
		for _, topic := range []string{"broken", "invalid"} {
			_, alone := dynconfig.TopicConfig(c.ctx, c.zk.Configs, topic)
			for _, err := range []error{overrides[topic].Err, alone} {
				if err == nil || !strings.Contains(err.Error(), "/config/topics/"+topic) {
					c.Errorf("%s: error %v, want one with the path of its node", topic, err)
				}
			}
		}
	})
}

// An unusable configuration changes nothing in a running broker. A broker does not start if
// the defaults of topics are unknown.
func TestUnusableConfigurations(t *testing.T) {
	withTestCluster(t, nil, func(c *testCluster) {
		broker := zkmeta.BrokerConfig(1)
		c.write(broker, `{"version":1,"config":{"log.retention.ms":-1,"log.cleaner.threads":"x"}}`)
		f, stop := c.startWatcher()
		f.expect(c.T, "retention -1")
		for _, data := range []string{
			`{"version":1,"config":`, `{"log.retention.ms":"1000"}`,
			`{"version":1,"config":{"log.retention.ms":"never"}}`, `{"version":1,"config":{"log.retention.ms":null}}`,
		} {
			c.write(broker, data)
			c.write(zkmeta.TopicConfig("a"), strings.ReplaceAll(data, "log.", ""))
			synctest.Wait()
			for _, call := range f.calls {
				if call != "retention -1" {
					c.Errorf("%s: call %s, want retention -1", data, call)
				}
			}
			f.calls = nil
			other, err := dynconfig.NewWatcher(dynconfig.WatcherOptions{BrokerID: 1, Topic: func(string, map[string]string) {}}, c.zk.Configs, parse(c.T, nil))
			c.ok(err)
			if err := other.Start(c.ctx); !errors.Is(err, dynconfig.ErrUnusable) || !strings.Contains(err.Error(), broker.Path()) {
				c.Errorf("Start with %s: error %v, want ErrUnusable with the path %s", data, err, broker.Path())
			}
		}
		stop()
	})
}

// If the session ends between a notification and the read of its entity, the change is not
// lost.
func TestChangesSurviveALostRead(t *testing.T) {
	withTestCluster(t, nil, func(c *testCluster) {
		relay := zkmetatest.NewRelay(c.dial)
		defer relay.Close()
		direct := c.dial
		var down atomic.Bool
		c.dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if down.Load() {
				return nil, errors.New("cut off")
			}
			return relay.Dial(ctx, addr)
		}
		f, stop := c.startWatcher()
		defer stop()
		c.dial = direct
		f.expect(c.T, "retention 604800000")

		// The watcher lists the notifications and reads the new one. Then its connection is
		// cut before it reads the topic's configuration, until the session has expired.
		reads := 0
		relay.LoseRequest(func(op zkproto.Op) bool {
			if op != zkproto.OpGetData {
				return false
			}
			if reads++; reads == 2 {
				down.Store(true)
			}
			return reads == 2
		})
		c.set(zkmeta.TopicConfig("a"), map[string]string{"retention.ms": "1000"})
		time.Sleep(30 * time.Second)
		relay.LoseRequest(nil)
		down.Store(false)
		time.Sleep(5 * time.Second)
		f.expect(c.T, "amap[retention.ms:1000]")
	})
}

package broker_test

import (
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// describeBroker returns a property as DescribeConfigs shows it: its value and the sources of its
// synonyms.
func describeBroker(t *testing.T, c *kgo.Client, id, name string) string {
	t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeBroker, id, []string{name}
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(t.Context(), c)
	if err != nil || len(resp.Resources[0].Configs) != 1 {
		t.Fatalf("%s: %v, %+v", name, err, resp)
	}
	found := resp.Resources[0].Configs[0]
	text := "null"
	if found.Value != nil {
		text = *found.Value
	}
	for _, s := range found.ConfigSynonyms {
		text += " " + strings.TrimSuffix(s.Source.String(), "_CONFIG")
		if s.Value != nil {
			text += "=" + *s.Value
		}
	}
	return text
}

func TestDynamicBrokerConfigs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		properties := map[string]string{"log.retention.ms": "1000000", "password.encoder.secret": "first secret"}
		b := h.Start(t, properties)
		c := h.Client(t)
		const set = kmsg.IncrementalAlterConfigOpSet
		const invalid = "Invalid value org.apache.kafka.common.config.ConfigException: "
		for _, change := range []struct{ id, name, value, message string }{
			{"1", "log.retention.ms", "3000000", ""},
			{"", "log.retention.ms", "2000000", ""},
			{"", "my.own.property", "x", ""},
			{"1", "num.io.threads", "16", ""},
			{"1", "listener.name.plaintext.ssl.keystore.password", "hush", ""},
			{"1", "log.dirs", "/x", "Cannot update these configs dynamically: Set(log.dirs)"},
			{"1", "producer.id.expiration.ms", "5000", ""},
			{"", "leader.replication.throttled.rate", "7", ""},
			{"", "listeners", "PLAINTEXT://:1", "Cannot update these configs at default cluster level, broker id must be specified: Set(listeners)"},
			{"1", "ssl.keystore.location", "/x", "These security configs can be dynamically updated only per-listener using the listener prefix: HashSet(ssl.keystore.location)"},
			{"", "listener.name.plaintext.ssl.keystore.location", "/x", "Cannot update these configs at default cluster level, broker id must be specified: Set(listener.name.plaintext.ssl.keystore.location)"},
			{"1", "log.cleaner.threads", "x", "Invalid value x for configuration log.cleaner.threads: Not a number of type INT"},
			{"1", "num.io.threads", "100", invalid + "Dynamic thread count update validation failed for num.io.threads=100, value should not be greater than double the current value 16 for configuration Invalid dynamic configuration"},
			{"1", "max.connections", "0", invalid + "Invalid max.connections 0 for configuration Invalid dynamic configuration"},
			{"2", "log.retention.ms", "1", "Unexpected broker id, expected 1, but received 2"},
			{"x", "log.retention.ms", "1", "Node id must be an integer, but it is: x"},
		} {
			if got := simulator.AlterBrokerConfig(t, c, change.id, change.name, change.value, set); got != change.message {
				t.Errorf("%q: %s=%s:\n got %q\nwant %q", change.id, change.name, change.value, got, change.message)
			}
		}
		if got := b.Parts().Settings.Broker().Log.RetentionMS; got != 3000000 {
			t.Errorf("retention %d", got)
		}
		if now := b.Parts().Settings.Broker(); now.Producers.Expiration != 5*time.Second || now.Throttles.Leader != 7 || now.Throttles.Follower != math.MaxInt64 {
			t.Errorf("expiration %v, throttles %v", now.Producers.Expiration, now.Throttles)
		}
		if got := describeBroker(t, c, "1", "leader.replication.throttled.rate"); got != "7 DYNAMIC_DEFAULT_BROKER=7" {
			t.Errorf("the throttle is described as %s", got)
		}
		if got := describeBroker(t, c, "1", "log.retention.ms"); !strings.HasPrefix(got, "3000000 DYNAMIC_BROKER=3000000 DYNAMIC_DEFAULT_BROKER=2000000 STATIC_BROKER=1000000") {
			t.Errorf("log.retention.ms is described as %s", got)
		}
		const password = "listener.name.plaintext.ssl.keystore.password"
		if got := describeBroker(t, c, "1", password); got != "null DYNAMIC_BROKER" {
			t.Errorf("a password is described as %s", got)
		}
		if got := simulator.AlterBrokerConfig(t, c, "1", "log.retention.ms", "", kmsg.IncrementalAlterConfigOpDelete); got != "" || b.Parts().Settings.Broker().Log.RetentionMS != 2000000 {
			t.Errorf("deleted: %q, retention %d", got, b.Parts().Settings.Broker().Log.RetentionMS)
		}
		c.Close()
		simulator.Stop(t, b)

		// With another secret the broker reads the password by the old one, and encrypts it again.
		stored := func() string {
			t.Helper()
			values, err := b.Parts().ZK.Configs.Get(t.Context(), zkmeta.BrokerConfig(1))
			if err != nil || values[password] == "" || strings.Contains(values[password], "hush") {
				t.Fatalf("stored are %v, %v", values, err)
			}
			return values[password]
		}
		properties["password.encoder.old.secret"], properties["password.encoder.secret"] = "first secret", "second secret"
		b = h.Start(t, properties)
		time.Sleep(2 * time.Second) // it needs a controller
		again := stored()
		simulator.Stop(t, b)
		delete(properties, "password.encoder.old.secret")
		b = h.Start(t, properties)
		defer simulator.Stop(t, b)
		if now := stored(); now != again {
			t.Error("the password was encrypted twice")
		}
		if refused := b.Parts().Settings.SetBrokerOverrides(map[string]string{password: again}); len(refused) > 0 {
			t.Errorf("the password cannot be read: %v", refused)
		}
	})
}

// A Kafka broker may have changed its listeners while it ran. They are in ZooKeeper only, and the broker
// that takes over opens them.
func TestListenersFromZooKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		const address = "127.0.0.1:9999"
		if err := b.Parts().ZK.Configs.Set(t.Context(), zkmeta.BrokerConfig(1), map[string]string{"listeners": "PLAINTEXT://" + address}); err != nil {
			t.Fatal(err)
		}
		simulator.Stop(t, b)
		b = h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t, kgo.SeedBrokers(address))
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		simulator.Produce(t, c, "t", 1, "x")
	})
}

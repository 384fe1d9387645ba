package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

func parseGroups(t *testing.T, properties ...string) (*groupconfig.Broker, Report) {
	t.Helper()
	given := map[string]string{"zookeeper.connect": "zk:2181", "log.dirs": t.TempDir()}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	s, report, err := Parse(given)
	if err != nil {
		t.Fatal(err)
	}
	return groupconfig.NewBroker(s.Broker().GroupProperties), report
}

// DescribeConfigs shows the defaults of the table, and the broker uses those of package groupconfig.
func TestGroupPropertiesMeanWhatTheTableSays(t *testing.T) {
	for _, p := range groupProperties {
		if got, _ := parseGroups(t, p.name+"="+p.value); !reflect.DeepEqual(got, groupconfig.DefaultBroker()) {
			t.Errorf("%s=%s is not the default of package groupconfig", p.name, p.value)
		}
		others := []string{"true", "range", "disabled", "classic", "1", "3", "4", "6", "2001", "101", "20000", "40000", "50000"}
		changes := slices.ContainsFunc(others, func(value string) bool {
			_, invalid := p.parse(value)
			return invalid == nil && !reflect.DeepEqual(groupconfig.NewBroker(map[string]string{p.name: value}), groupconfig.DefaultBroker())
		})
		if changes != (p.status == effective) {
			t.Errorf("%s has an effect: %v, but the table says otherwise", p.name, changes)
		}
	}
}

// Kafka 3.9 starts with these lines.
func TestOldGroupPropertiesStillStart(t *testing.T) {
	b, report := parseGroups(t,
		"group.consumer.assignors=org.apache.kafka.coordinator.group.assignor.RangeAssignor,com.example.Mine",
		"group.consumer.migration.policy=sideways", "group.coordinator.rebalance.protocols=classic,unknown",
		"group.consumer.session.timeout.ms=3000", "group.share.partition.max.record.locks=10000",
		"group.share.min.session.timeout.ms=50000", "group.share.enable=false", "group.share.max.groups=5")
	if c := b.Consumer; !slices.Equal(c.Assignors, []string{"range"}) || c.Upgrade || c.Downgrade || c.Enabled {
		t.Errorf("consumer groups have %+v", c)
	}
	if d := b.Defaults; d.Consumer.SessionTimeout != 3*time.Second || d.Consumer.HeartbeatInterval != time.Second ||
		d.Queue.MaxRecordLocks != 10000 || d.Share.SessionTimeout != 50*time.Second {
		t.Errorf("groups have %+v", d)
	}
	warnings := strings.Join(report.Warnings, "\n")
	for _, want := range []string{"com.example.Mine", "sideways", "group.consumer.min.session.timeout.ms=45000", "group.share.max.partition.max.record.locks=4000", "a third of the session timeout"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("no warning has %q:\n%s", want, warnings)
		}
	}
	if !slices.Equal(report.Ignored, []string{"group.share.enable", "group.share.max.groups"}) {
		t.Errorf("ignored: %q", report.Ignored)
	}
}

func TestShareStateOfSmallClusters(t *testing.T) {
	const offsets, factor = "offsets.topic.replication.factor=", "share.coordinator.state.topic.replication.factor="
	for _, c := range []struct {
		properties []string
		replicas   int16
		minISR     int32
	}{
		{nil, 3, 2},
		{[]string{offsets + "1"}, 1, 1},
		{[]string{offsets + "2"}, 2, 2},
		{[]string{offsets + "2", "transaction.state.log.min.isr=1"}, 2, 1},
		{[]string{offsets + "5"}, 3, 2},
		{[]string{offsets + "1", factor + "3"}, 3, 2},
		{[]string{factor + "1"}, 1, 1},
	} {
		if b, _ := parseGroups(t, c.properties...); b.State.ReplicationFactor != c.replicas || b.State.MinISR != c.minISR {
			t.Errorf("%q: %d replicas, at least %d in sync; want %d and %d", c.properties, b.State.ReplicationFactor, b.State.MinISR, c.replicas, c.minISR)
		}
	}
}

package config

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestCheckNamesEverySettingThatPreventsTheStart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	lines := []string{
		"broker.id=1", "log.dirs=/none", "zookeeper.connect=zk:2181/kafka", "num.partitions=many", "inter.broker.protocol.version=3.6",
		"authorizer.class.name=com.example.Own", "remote.log.storage.system.enable=true", "listeners=PLAINTEXT://:9092",
	}
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	s, _, refused, err := Check(file, nil)
	if err != nil || s == nil || s.Broker().ZooKeeper.Chroot != "/kafka" {
		t.Fatalf("%v, %v", s, err)
	}
	var names []string
	for _, text := range refused {
		name, _, _ := strings.Cut(text, ":")
		names = append(names, name)
	}
	slices.Sort(names)
	want := []string{"authorizer.class.name", "inter.broker.protocol.version", "num.partitions", "remote.log.storage.system.enable"}
	if !reflect.DeepEqual(names, want) {
		t.Errorf("refused %q, want %q", refused, want)
	}
	if _, _, _, err := Check(file+".missing", nil); err == nil {
		t.Error("a missing file is accepted")
	}
	if s, _, refused, err := Check("", []string{"zookeeper.connect="}); s != nil || len(refused) == 0 || err != nil {
		t.Errorf("without a ZooKeeper: %v, %v", refused, err)
	}
}

func TestTopicValuesWithoutEffect(t *testing.T) {
	dangerous, ignored := TopicValuesWithoutEffect(map[string]string{
		"remote.storage.enable": "true", "confluent.tier.enable": "true", "remote.log.delete.on.disable": "true",
		"retention.ms": "1", "remote.log.copy.disable": "false", "of.the.future": "1",
		"gracchus.mirror.state": "promoted", "gracchus.mirror.name": "old", "gracchus.mirror.ends": "4",
	})
	if !reflect.DeepEqual(dangerous, []string{"confluent.tier.enable=true", "remote.log.delete.on.disable=true"}) || !reflect.DeepEqual(ignored, []string{"of.the.future"}) {
		t.Errorf("dangerous %q, ignored %q", dangerous, ignored)
	}
}

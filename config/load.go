package config

import (
	"fmt"
	"maps"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/sys/service"
)

// builtInProperties has the settings of a broker that is started without a file. That broker is reachable
// only from its own host, needs no other program, and is a cluster of one.
var builtInProperties = map[string]string{
	"broker.id":                        "0",
	"listeners":                        "PLAINTEXT://127.0.0.1:9092",
	"log.dirs":                         "gracchus-data",
	"zookeeper.connect":                embedded,
	"group.initial.rebalance.delay.ms": "0",
	"group.streams.initial.rebalance.delay.ms": "0",
}

// Load reads a server.properties file and applies overrides ("name=value"). If file is "", the
// broker listens on 127.0.0.1:9092, keeps its data in ./gracchus-data and runs the embedded
// ZooKeeper, unless the overrides say otherwise. If such a broker listens only on loopback, the actions of its
// web console are enabled.
//
// The error of a wrong or unsupported value is one line. It names the property, the value and what
// is accepted.
func Load(file string, overrides []string) (*Settings, Report, error) {
	given, err := readGiven(file, overrides)
	if err != nil {
		return nil, Report{}, err
	}
	if file == "" {
		allowLocalActions(given)
	}
	return parseForProcess(given, unknownSize, readJVM)
}

// readGiven returns the properties in a file, or those of builtInProperties if file is "", with the overrides applied.
func readGiven(file string, overrides []string) (map[string]string, error) {
	if file == "" {
		return builtInWith(overrides)
	}
	given, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	if err := applyOverrides(given, overrides); err != nil {
		return nil, err
	}
	return given, nil
}

// builtInWith returns builtInProperties with the overrides applied.
func builtInWith(overrides []string) (map[string]string, error) {
	overridden := map[string]string{}
	if err := applyOverrides(overridden, overrides); err != nil {
		return nil, err
	}
	if err := checkIgnoredLogDir(overridden); err != nil {
		return nil, err
	}
	builtIn := maps.Clone(builtInProperties)
	if _, hasLogDir := overridden["log.dir"]; hasLogDir {
		delete(builtIn, "log.dirs") // it would win over the user's log.dir
	}
	return union(builtIn, overridden), nil
}

// parseForProcess is parse for a broker that runs as a process of its own. It also refuses paths in the
// private temporary directory of a systemd service, because systemd deletes that when the service stops.
func parseForProcess(given map[string]string, brokers int, java func() (JVM, error)) (*Settings, Report, error) {
	s, r, err := parse(given, brokers, java)
	if err != nil {
		return nil, r, err
	}
	b := s.Broker()
	if err := service.CheckPrivateTmp("log.dirs", b.Storage.Dirs...); err != nil {
		return nil, Report{}, err
	}
	if folder, property := s.layers.Load().remoteFolder(); folder != "" {
		if err := service.CheckPrivateTmp(property, folder); err != nil {
			return nil, Report{}, err
		}
	}
	if file := b.Authorizer.AuditFile; file != "" {
		if err := service.CheckPrivateTmp("gracchus.audit.log.file", file); err != nil {
			return nil, Report{}, err
		}
	}
	return s, r, nil
}

func applyOverrides(given map[string]string, overrides []string) error {
	for _, o := range overrides {
		name, value, ok := strings.Cut(o, "=")
		name = trim(name)
		if !ok || name == "" {
			return fmt.Errorf("--override %q is not accepted; it takes name=value", o)
		}
		given[name] = value
	}
	return nil
}

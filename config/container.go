package config

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/internal/imageenv"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// LoadEnvironment is Load for a broker in a container. Environment variables with the names of Kafka's
// images take precedence over the file: KAFKA_LOG_DIRS or KAFKA_CFG_LOG_DIRS sets log.dirs. Settings
// for KRaft are replaced by settings for ZooKeeper. environ has the form of os.Environ.
//
// It reads the files that these images read, and runs the commands in variables such as
// KAFKA_BROKER_ID_COMMAND.
func LoadEnvironment(file string, environ, overrides []string) (*Settings, Report, error) {
	return loadContainer("/", file, environ, overrides)
}

// loadContainer does the work of LoadEnvironment. It looks for the files of the images below root, which tests replace.
// Overrides (name=value) win over the variables and the file, and these win over the defaults.
func loadContainer(root, file string, environ, overrides []string) (*Settings, Report, error) {
	c, err := imageenv.Read(imageenv.Input{
		Environ:        environ,
		File:           file,
		Root:           root,
		ReadProperties: readProperties,
		IsProperty:     isBrokerProperty,
		Nearest:        nearestBrokerProperty,
	})
	if err != nil {
		return nil, Report{}, err
	}
	overrides = slices.Concat(c.Overrides, overrides) // c.Overrides are from the variable KAFKA_EXTRA_FLAGS
	dirs, err := chooseLogDirs(c, overrides)
	if err != nil {
		return nil, Report{}, err
	}
	isKRaft := trim(c.Properties[processRoles]) != "" // read now, because kraft.convertToZooKeeper removes the settings for KRaft
	kraft := kraftSettings{Container: c}
	brokers := kraft.suggestedSize() // also read now
	if err := kraft.convertToZooKeeper(dirs); err != nil {
		return nil, Report{}, err
	}
	c.AddDefaults(dirs, isKRaft) // for the listeners and the broker id
	// The image's default wins over the list of controllers. Some of them may be down, or may not be brokers at all.
	if c.DefaultsToSingleBroker() {
		brokers = 1
	}
	// By default, ZooKeeper runs inside the broker, and a new group starts without a delay.
	defaults := map[string]string{
		"zookeeper.connect":                        embedded,
		"group.initial.rebalance.delay.ms":         "0",
		"group.streams.initial.rebalance.delay.ms": "0",
	}
	if trim(c.Properties["zookeeper.connect"]) == "" {
		delete(c.Properties, "zookeeper.connect") // an empty value must not replace the default
	}
	given := union(defaults, c.Properties)
	if err := applyOverrides(given, overrides); err != nil {
		return nil, Report{}, err
	}
	settings, report, err := parseForProcess(given, brokers, func() (JVM, error) { return containerJVM(c) })
	if err != nil {
		return nil, Report{}, err
	}
	// Refuse unknown variables that seem to concern security or data.
	if err := c.CheckUnknown(report.Unknown, valuesInEffect(settings)); err != nil {
		return nil, Report{}, err
	}
	report.Notes = c.Notes
	report.Container = true
	report.Warnings = slices.Concat(slices.Compact(c.Warnings), report.Warnings)
	return settings, report, nil
}

// valuesInEffect returns the values of the broker's properties, and of those of a new topic. It leaves out secrets.
func valuesInEffect(s *Settings) map[string]string {
	values := map[string]string{}
	for _, e := range slices.Concat(s.DescribeBroker(), s.DescribeTopic(nil)) {
		if !e.Null {
			values[e.Name] = e.Value
		}
	}
	return values
}

// isBrokerProperty reports whether Gracchus knows a property, which may have the prefix of a listener.
func isBrokerProperty(name string) bool {
	p := definitionOf(baseProperty(name))
	return p != nil && p != &unknownSecurityProperty
}

// nearestBrokerProperty returns the property that a name with typos stands for, or "".
func nearestBrokerProperty(misspelt string) string {
	var names []string
	for i := range brokerTable.rows {
		names = append(names, brokerTable.rows[i].name)
	}
	return properties.Nearest(misspelt, names)
}

// chooseLogDirs returns the log directories, and checks that this process may use them. If the operator has named none, it stores
// the image's default in c.Properties, as log.dirs.
func chooseLogDirs(c *imageenv.Container, overrides []string) ([]string, error) {
	// The directories depend on the overrides of log.dir and log.dirs, so apply these two now. loadContainer later applies all
	// overrides, and so repeats these two.
	dirOverrides := slices.DeleteFunc(slices.Clone(overrides), func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		return !isDirectories(trim(name))
	})
	if err := applyOverrides(c.Properties, dirOverrides); err != nil {
		return nil, err
	}
	dirs, err := c.Directories()
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		if err := imageenv.CheckOwner(dir); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

// containerJVM returns the options that Kafka's JVM would get. Gracchus runs no JVM, but takes its system
// properties and its JAAS login file from them. If the environment names a user for ZooKeeper and
// the login file does not, containerJVM adds a login for that user.
func containerJVM(c *imageenv.Container) (JVM, error) {
	java, err := jvmOf(func(name string) string { return cmp.Or(c.Getenv(name), os.Getenv(name)) })
	if err != nil {
		return java, err
	}
	if c.ZooKeeperUser == nil {
		return java, nil
	}
	// The login for ZooKeeper is in the section "Client", unless a system property names another.
	if section, entries := sectionOf(java, clientSectionProperty, "Client"); len(entries) == 0 {
		if java.logins == nil {
			java.logins = map[string][]jaas.Entry{}
		}
		options := map[string]string{"username": c.ZooKeeperUser.Name, "password": c.ZooKeeperUser.Password}
		java.logins[section] = []jaas.Entry{{Class: digestModule, Options: options}}
	}
	return java, nil
}

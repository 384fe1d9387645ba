package imageenv

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// This file lets the broker replace Bitnami's container image of Kafka: it understands that image's variables and mounted
// files.

// prepareBitnami finds out whether the container is set up for Bitnami's image. If so, it renames the variables that have
// older names, finds the mounted files, and reads the overrides in KAFKA_EXTRA_FLAGS.
func (c *Container) prepareBitnami() error {
	c.replacesBitnami = c.isBitnami()
	if !c.replacesBitnami {
		return nil
	}
	if err := c.env.renameAliases(); err != nil {
		return err
	}
	if err := c.findMountedFiles(); err != nil {
		return err
	}
	return c.readExtraFlags()
}

// isBitnami reports whether the container has a variable, a volume or a file that only Bitnami's image uses.
func (c *Container) isBitnami() bool {
	for variable := range c.env {
		if strings.HasPrefix(variable, "KAFKA_CFG_") || isBitnamiOption(variable) || variable == "KAFKA_LOGS_DIRS" {
			return true
		}
	}
	return c.onVolume(bitnamiData) || c.mounted("certs") != "" || c.mounted("server.properties") != "" || c.mounted(jaasFile) != ""
}

// findMountedFiles looks for a server.properties and a JAAS file.
func (c *Container) findMountedFiles() error {
	c.mountedPropertiesFile = c.mounted("server.properties")
	if c.mountedPropertiesFile != "" && c.input.File != "" && !sameFile(c.mountedPropertiesFile, c.input.File) {
		return fmt.Errorf("there are two files with settings, %s and %s: remove one of them", c.input.File, c.mountedPropertiesFile)
	}
	c.sampleDefaults = c.mountedPropertiesFile == "" // without a file, the image starts from Kafka's sample server.properties
	if file := c.mounted(jaasFile); file != "" {
		// Name the login file as an option of the JVM in KAFKA_OPTS, where the broker looks for it.
		c.env[jvm.Variable] += fmt.Sprintf(` "-D%s=%s"`, jvm.LoginFile, file)
	}
	return nil
}

// mounted returns the path of a file in Bitnami's folders, or "".
func (c *Container) mounted(name string) string {
	for _, folder := range c.configFolders() {
		if file := filepath.Join(folder, name); exists(file) {
			return file
		}
	}
	return ""
}

// configFolders returns Bitnami's folders for configuration files. A file in the first takes precedence, because the image
// copies that folder over the second.
func (c *Container) configFolders() []string {
	return []string{cmp.Or(c.env["KAFKA_MOUNTED_CONF_DIR"], c.path("/bitnami/kafka/config")), c.path("/opt/bitnami/kafka/config")}
}

// checkAgainstMountedFile compares the properties that variables set (found) with a mounted server.properties.
//
// If that file exists, Bitnami's image ignores such variables, so the Kafka broker that is being replaced ran without them. Applying
// them now could hide or delete records. It is therefore an error if a variable changes a property of the file, or adds a property
// that concerns stored data.
func (c *Container) checkAgainstMountedFile(found map[string]string) error {
	if c.mountedPropertiesFile == "" {
		return nil
	}
	for _, property := range slices.Sorted(maps.Keys(found)) {
		inFile := c.Properties.has(property)
		differs := c.Properties.value(property) != strings.TrimSpace(found[property])
		concernsData := c.input.IsProperty(property) && dataWords().MatchString(property) // CheckUnknown judges the others
		if differs && (inFile || concernsData) {
			return fmt.Errorf("%s differs from %s in %s. Bitnami's image ignores variables beside this file: "+
				"remove the variable, or put its value into the file", c.sources[property], property, c.mountedPropertiesFile)
		}
	}
	return nil
}

// addBitnami adds the properties that Bitnami's scripts derive from their own variables.
func (c *Container) addBitnami() error {
	// A container that is only a KRaft controller runs no broker, and needs none of them.
	if !c.replacesBitnami || strings.EqualFold(c.Properties.value("process.roles"), "controller") {
		return nil
	}
	const allow = "ALLOW_PLAINTEXT_LISTENER"
	if forbidden := c.env[allow] != "" && !isYes(c.env[allow]); forbidden {
		for _, l := range c.Properties.listeners() {
			if l.protocol == "PLAINTEXT" {
				return fmt.Errorf("the listener %s has neither TLS nor SASL, and %s forbids that", l.name, allow)
			}
		}
	}
	for _, step := range []func() error{c.addClientAuth, c.addStores, c.addUsers, c.addZooKeeperAccess} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

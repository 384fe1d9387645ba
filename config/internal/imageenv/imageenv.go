// Package imageenv turns the environment of a container into the properties of a broker. It does what the
// start scripts of the Docker images apache/kafka, confluentinc/cp-kafka, bitnami/kafka and wurstmeister/kafka do with
// their variables, paths and defaults. Thus Gracchus can replace one of these images without other changes.
//
// The package obeys a variable that concerns security or data, or stops the start. It ignores such a variable only if that is
// harmless; see isSafeToIgnore for examples.
package imageenv

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/sys/mounts"
)

// Input describes a container.
type Input struct {
	Environ []string // in the form of os.Environ
	File    string   // a server.properties, or ""
	Root    string   // the directory in which the images' absolute paths are looked up: "/", except in tests

	IsProperty     func(name string) bool       // reports whether a broker has this property
	Nearest        func(misspelt string) string // returns the property that a name with typos stands for, or ""
	ReadProperties func(file string) (map[string]string, error)
}

// Container has the settings that follow from an Input.
type Container struct {
	Properties propertyMap
	Overrides  []string // name=value, from KAFKA_EXTRA_FLAGS
	// ZooKeeperUser is the broker's login at ZooKeeper, unless a JAAS file has another one. It may be nil.
	ZooKeeperUser   *User
	Notes, Warnings []string // lines for the broker's log

	input   Input
	env     environment
	sources map[string]string // by property: the variable that has set it
	mounts  mounts.Table      // the container's mounts, which show its volumes

	replacesBitnami       bool   // the container was set up for Bitnami's image
	mountedPropertiesFile string // the server.properties that is mounted at one of Bitnami's paths, or ""
	// sampleDefaults means that the image which Gracchus replaces starts from Kafka's sample server.properties. The defaults for a
	// single broker in that sample can then apply here too.
	sampleDefaults bool
}

// environment has the variables of a container, by name. Its methods resolve their files, commands and older names.
type environment map[string]string

// User is a name with its password.
type User struct{ Name, Password string }

// Read reads the variables and the files of a container. It runs the commands in variables such as
// KAFKA_BROKER_ID_COMMAND.
func Read(in Input) (*Container, error) {
	c := &Container{Properties: propertyMap{}, input: in, env: environment{}, sources: map[string]string{}}
	c.mounts = mounts.Read(c.path(mounts.OwnFile))
	// Kubernetes sets variables for each Service, such as KAFKA_PORT. These "service links" are no settings.
	for _, variable := range in.Environ {
		variable = strings.TrimPrefix(variable, "\ufeff") // Podman passes on the byte order mark of an environment file
		if name, value, _ := strings.Cut(variable, "="); !isServiceLink(name, value) {
			c.env[name] = value
		}
	}
	steps := []func() error{
		func() error { return c.env.readFileVariables(in.IsProperty) },
		c.refuseScripts, // fails if the image would run scripts of the operator
		func() error { return c.env.runCommands(in.Environ) },
		c.prepareBitnami, // finds Bitnami's mounted files, and renames its older variables
		c.readFile,
		c.addVariables,           // the variables that stand for one property each
		c.addTopics,              // the topics to create
		c.addSecrets,             // the variables that name files with secrets
		c.addListeners,           // the listeners that follow from other variables
		c.addBitnami,             // the properties that follow from Bitnami's own variables
		c.checkListenerVariables, // fails if a variable about security is for an unknown listener
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Getenv returns the value of a variable after Read has resolved files and commands, as Kafka's process would have it.
func (c *Container) Getenv(name string) string { return c.env[name] }

// Source returns the name by which the operator has set a property.
func (c *Container) Source(property string) string { return cmp.Or(c.sources[property], property) }

// Note adds a line for the log.
func (c *Container) Note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

func (c *Container) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

func (c *Container) readFile() (err error) {
	if file := cmp.Or(c.input.File, c.mountedPropertiesFile); file != "" {
		c.Properties, err = c.input.ReadProperties(file)
	}
	return err
}

// propertyMap has the properties of the broker, by name. Its methods say what follows from them, such as the listeners.
type propertyMap map[string]string

// value returns a property without the white space around it.
func (props propertyMap) value(property string) string { return strings.TrimSpace(props[property]) }

// has reports whether a property is set, even to an empty value.
func (props propertyMap) has(property string) bool {
	_, ok := props[property]
	return ok
}

// fill sets a property that the operator has not set.
func (props propertyMap) fill(property, value string) {
	if !props.has(property) {
		props[property] = value
	}
}

// setForVariable sets a property because a variable demands it. It returns an error if the property has another value.
func (c *Container) setForVariable(variable, property, value string) error {
	if c.Properties.has(property) && c.Properties.value(property) != value {
		return fmt.Errorf("%s and %s contradict each other: remove one of them", variable, c.Source(property))
	}
	c.Properties[property] = value
	c.sources[property] = variable
	return nil
}

// path returns where a path of the images is, below Input.Root.
func (c *Container) path(name string) string { return filepath.Join(c.input.Root, name) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// splitList returns the items of a list, which commas or spaces separate.
func splitList(list string) []string { return splitAtAny(list, ", ") }

// splitAtAny returns the items between separators, which are single characters. It drops empty items.
func splitAtAny(list, separators string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(separators, r) })
}

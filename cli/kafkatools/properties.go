package kafkatools

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// readProperties reads a properties file. Without a file, the result is empty, and not nil.
func readProperties(file string) (map[string]string, error) {
	found := map[string]string{}
	if file == "" {
		return found, nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the properties file: %w", err)
	}
	parsed, err := properties.Parse(content)
	if err != nil {
		return nil, fmt.Errorf("cannot read the properties file %s: %w", file, err)
	}
	maps.Copy(found, parsed)
	return found, nil
}

// properties returns the properties in a file, and those in options such as --property name=value. The options take precedence.
func (o *options) properties(file string, options ...string) (map[string]string, error) {
	all, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	maps.Copy(all, o.optionProperties(options...))
	return all, nil
}

func (o *options) optionProperties(options ...string) map[string]string {
	all := map[string]string{}
	for _, option := range options {
		for _, text := range o.values[option] {
			name, value, _ := strings.Cut(text, "=")
			all[name] = value
		}
	}
	return all
}

var clientPropertyOptions = []string{"consumer-property", "producer-property", "producer-props", "command-property"}

// clientProperties returns the properties for the connection, the consumer and the producer.
func (o *options) clientProperties() (map[string]string, error) {
	return o.properties(o.clientFile(), clientPropertyOptions...)
}

// refuseProperty handles a property of the client that this program cannot obey. As an option, it is an error. In a file it gets
// only a warning, because applications share such files with the commands.
func (c *call) refuseProperty(name, value, advice string) error {
	err := fmt.Errorf("this %s cannot obey %s=%s; %s", c.tool, name, value, advice)
	if _, isOption := c.optionProperties(clientPropertyOptions...)[name]; isOption {
		return err
	}
	c.warn(err.Error())
	return nil
}

// refuseProperties calls refuseProperty for each of the named properties that has a value.
func (c *call) refuseProperties(all map[string]string, names ...string) error {
	for _, name := range names {
		if all[name] == "" {
			continue
		}
		if err := c.refuseProperty(name, all[name], "use Kafka's own command for that"); err != nil {
			return err
		}
	}
	return nil
}

// format has the properties that say how lines are read or printed. take removes each one that is used, so the rest are unknown.
type format map[string]string

func (f format) take(name, otherwise string) string {
	value, found := f[name]
	if !found {
		return otherwise
	}
	delete(f, name)
	return value
}

func (f format) takeBool(name string, otherwise bool) bool {
	return isTrue(f.take(name, fmt.Sprint(otherwise)))
}

// warnings names the properties that are left. Kafka ignores them without a word.
func (f format) warnings() (all []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		all = append(all, fmt.Sprintf("the property %s is unknown, and has no effect", name))
	}
	return all
}

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

package imageenv

import (
	"fmt"
	"maps"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// propertiesAsKafkaReads imitates a container image of Kafka. For an environment variable, such an image writes the line property=value
// to a properties file in UTF-8. The result has the properties that Kafka would read from there. In that file a backslash is an escape
// character, and a newline ends the value. Further lines of the value can therefore set other properties.
func (c *Container) propertiesAsKafkaReads(variable, property, value string) (map[string]string, error) {
	// Parse the first line under a placeholder key. Under the real key, a further line that sets the same property would overwrite it.
	const placeholderKey = "-"
	parsed, err := properties.Parse([]byte(placeholderKey + "=" + value))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", variable, err)
	}
	firstLine := parsed[placeholderKey]
	furtherLines := maps.Clone(parsed)
	delete(furtherLines, placeholderKey)
	// An exception: a PEM text or a JAAS login module of several lines is taken whole. Kafka would not start with only its
	// first line, so the user must mean the whole text.
	isPEM := strings.HasPrefix(firstLine, "-----BEGIN")
	isIncompleteLogin := strings.HasSuffix(property, jaasProperty) && !strings.HasSuffix(strings.TrimSpace(firstLine), ";")
	if len(furtherLines) > 0 && (isPEM || isIncompleteLogin) {
		return map[string]string{property: value}, nil
	}
	if _, misread := properties.ReadAsUTF8(firstLine); misread {
		c.warn(`%s has letters beyond ASCII. As in Kafka's images, its bytes are read as ISO 8859-1: write é as \u00e9`, variable)
	}
	result, err := c.keepRealProperties(variable, property, furtherLines)
	if err != nil {
		return nil, err
	}
	result[property] = firstLine
	return result, nil
}

// keepRealProperties returns those further lines of a variable that set a property. Any other line was probably meant as a part of
// the value, and is lost. That is an error if the variable's property concerns security or stored data, and otherwise a warning.
func (c *Container) keepRealProperties(variable, property string, furtherLines map[string]string) (map[string]string, error) {
	result := map[string]string{}
	hasLostLine := false
	for name, text := range furtherLines {
		if c.input.IsProperty(name) {
			result[name] = text
		} else {
			hasLostLine = true
		}
	}
	if hasLostLine {
		// A backslash at the end of a line continues the value on the next line. So every line except the last needs one.
		const text = "%s has several lines, and Kafka's images take only the first: " +
			"end the others but the last with a backslash, or write one line"
		if concernsSecurityOrData(property) {
			return nil, fmt.Errorf(text, variable)
		}
		c.warn(text, variable)
	}
	return result, nil
}

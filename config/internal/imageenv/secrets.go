package imageenv

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// secretsFolder is where the images of Apache and Confluent expect key stores and the files with their
// passwords.
const secretsFolder = "/etc/kafka/secrets"

// addSecrets translates the environment variables that name files in secretsFolder, as the images do. An earlier step has turned
// these variables into properties that Kafka does not know. For example, addSecrets replaces ssl.keystore.filename=a.jks by
// ssl.keystore.location=/etc/kafka/secrets/a.jks. The file that a "credentials" property names holds a password.
//
// Another variable may set the resulting property directly. As in the images, the file wins over that variable only if the name
// of an advertised listener ends with SSL. The trust store's files win only if the broker also asks clients for certificates.
func (c *Container) addSecrets() error {
	keyFilesOverride := strings.Contains(c.Properties.value("advertised.listeners"), "SSL://")
	trustFilesOverride := keyFilesOverride && strings.HasPrefix(c.Properties.value("ssl.client.auth"), "requ") // required or requested
	secrets := []struct {
		from, to      string
		fileOverrides bool // the file wins over a variable that sets the resulting property directly
	}{
		{from: "ssl.keystore.filename", to: "ssl.keystore.location", fileOverrides: keyFilesOverride},
		{from: "ssl.keystore.credentials", to: "ssl.keystore.password", fileOverrides: keyFilesOverride},
		{from: "ssl.key.credentials", to: "ssl.key.password", fileOverrides: keyFilesOverride},
		{from: "ssl.truststore.filename", to: "ssl.truststore.location", fileOverrides: trustFilesOverride},
		{from: "ssl.truststore.credentials", to: "ssl.truststore.password", fileOverrides: trustFilesOverride},
	}
	for _, s := range secrets {
		name := c.Properties.value(s.from)
		variable := c.sources[s.from]
		if variable == "" {
			continue
		}
		delete(c.Properties, s.from)
		setByVariable := c.sources[s.to] != "" && c.Properties.value(s.to) != ""
		if name == "" { // the variable names no file
			continue
		}
		if setByVariable && !s.fileOverrides { // the direct setting stays
			continue
		}
		path := filepath.Join(c.path(secretsFolder), name)
		if strings.HasSuffix(s.to, ".password") {
			text, err := readText(path)
			if err != nil {
				return fmt.Errorf("%s: %s: %w", variable, s.from, err)
			}
			password, err := c.valueAsKafkaReads(variable, s.to, text)
			if err != nil {
				return err
			}
			c.Properties[s.to] = password
		} else {
			c.Properties[s.to] = path
		}
		c.sources[s.to] = variable
	}
	return nil
}

// valueAsKafkaReads returns the value that Kafka would read if an image wrote property=text to a properties file. That can differ from
// text: in such a file, a backslash begins an escape, and the value ends with its line. Further lines of text are ignored.
// Errors and warnings name the variable.
func (c *Container) valueAsKafkaReads(variable, property, text string) (string, error) {
	values, err := c.propertiesAsKafkaReads(variable, property, text)
	return values[property], err
}

// readText returns the content of a file without the line ends at its end, like $(cat file).
func readText(file string) (string, error) {
	content, err := os.ReadFile(file)
	if pathErr, ok := err.(*os.PathError); ok {
		err = pathErr.Err // the message below names the file already
	}
	var text string
	if err == nil {
		text, err = properties.Text(content)
	}
	if err != nil {
		return "", fmt.Errorf("cannot read %s: %w", file, err)
	}
	return strings.TrimRight(text, "\r\n"), nil
}

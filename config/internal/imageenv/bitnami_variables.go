package imageenv

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jvm"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// bitnamiOptions matches the variables that Bitnami's scripts read themselves, such as KAFKA_TLS_TYPE, KAFKA_CLIENT_USERS
// and KAFKA_ZOOKEEPER_PROTOCOL. The image's other variables begin with KAFKA_CFG_ and stand for properties.
var bitnamiOptions = lazyregexp.New(`^(` + strings.Join([]string{
	`ALLOW_PLAINTEXT_LISTENER`,
	`KAFKA_(MOUNTED_CONF_DIR|EXTRA_FLAGS|CERTIFICATE_PASSWORD)`,
	`KAFKA_TLS_(TYPE|TRUSTSTORE_FILE|(\w+_)?CLIENT_AUTH|INTER_BROKER_AUTH|CONTROLLER_AUTH)`,
	`KAFKA_(INTER_BROKER|BROKER|CONTROLLER|ZOOKEEPER)_(USER|PASSWORD)`,
	`KAFKA_CLIENT_(USERS|PASSWORDS|LISTENER|LISTENER_NAME|SASL_MECHANISM)`,
	`KAFKA_ZOOKEEPER_(PROTOCOL|BOOTSTRAP_SCRAM_USERS)`,
	`KAFKA_ZOOKEEPER_TLS_(TYPE|VERIFY_HOSTNAME|KEYSTORE_PASSWORD|TRUSTSTORE_PASSWORD|TRUSTSTORE_FILE)`,
}, "|") + `)$`)

func isBitnamiOption(variable string) bool { return bitnamiOptions().MatchString(variable) }

// bitnamiAliases maps older names of Bitnami's variables to the present ones.
var bitnamiAliases = map[string]string{
	"KAFKA_LOGS_DIRS":                        "KAFKA_CFG_LOG_DIRS",
	"KAFKA_SEGMENT_BYTES":                    "KAFKA_CFG_LOG_SEGMENT_BYTES",
	"KAFKA_MAX_MESSAGE_BYTES":                "KAFKA_CFG_MESSAGE_MAX_BYTES",
	"KAFKA_ZOOKEEPER_CONNECT_TIMEOUT_MS":     "KAFKA_CFG_ZOOKEEPER_CONNECTION_TIMEOUT_MS",
	"KAFKA_LOG_RETENTION_CHECK_INTERVALS_MS": "KAFKA_CFG_LOG_RETENTION_CHECK_INTERVAL_MS",
	"KAFKA_BROKER_USER":                      clientUsersVar,
	"KAFKA_BROKER_PASSWORD":                  clientPasswordsVar,
}

// renameAliases gives the variables with older names their present ones.
func (env environment) renameAliases() error {
	for _, oldName := range slices.Sorted(maps.Keys(bitnamiAliases)) {
		if value, ok := env[oldName]; ok {
			newName := bitnamiAliases[oldName]
			if other := env[newName]; other != "" && other != value {
				return fmt.Errorf("%s and %s are two names of one setting, and have different values: remove one of them", oldName, newName)
			}
			env[newName] = value
			delete(env, oldName)
		}
	}
	return nil
}

// readFileVariables replaces NAME_FILE by NAME with the content of that file, as Bitnami's image
// does for secrets. An unreadable file is an error here, whereas that image goes on with its
// default password.
func (env environment) readFileVariables(isProperty func(string) bool) error {
	for _, variable := range slices.Sorted(maps.Keys(env)) {
		base, ok := strings.CutSuffix(variable, "_FILE")
		if !ok {
			continue
		}
		// Only known variables are replaced, because other names may end in _FILE too, as KAFKA_TLS_TRUSTSTORE_FILE does.
		configuresJava := slices.Contains(javaVariables, base) || base == jvm.Variable
		known := isBitnamiOption(base) || configuresJava || base == "KAFKA_KRAFT_CLUSTER_ID" || isProperty(propertyOf(base))
		if !known {
			continue
		}
		if file := env[variable]; file != "" {
			text, err := readText(file)
			if err != nil {
				return fmt.Errorf("%s: %w", variable, err)
			}
			env[base] = text
		}
		delete(env, variable)
	}
	return nil
}

// readExtraFlags takes the overrides from KAFKA_EXTRA_FLAGS, which must have pairs of "--override" and name=value. The form
// --override=name=value is accepted too.
func (c *Container) readExtraFlags() error {
	words := strings.Fields(strings.ReplaceAll(c.env["KAFKA_EXTRA_FLAGS"], "--override=", "--override "))
	for ; len(words) > 0; words = words[2:] {
		if len(words) == 1 || words[0] != "--override" {
			return fmt.Errorf("KAFKA_EXTRA_FLAGS is not accepted: it takes only --override name=value")
		}
		c.Overrides = append(c.Overrides, words[1])
	}
	return nil
}

// choice returns the value of a variable that must be one of values. The first of them is the default.
func (env environment) choice(variable string, values ...string) (string, error) {
	value := cmp.Or(env[variable], values[0])
	if !slices.Contains(values, value) {
		return "", fmt.Errorf("%s: %q is not accepted here; it takes %s", variable, value, strings.Join(values, ", "))
	}
	return value, nil
}

// fillFrom gives the value of a variable to those properties that the operator has not set. It does
// nothing if the variable is empty.
func (c *Container) fillFrom(variable string, properties ...string) error {
	if c.env[variable] == "" {
		return nil
	}
	// Bitnami's image writes the text to a properties file, so a backslash in the text begins an escape.
	// All the properties get the same value, so it is enough to parse the text for the first property.
	value, err := c.valueAsKafkaReads(variable, properties[0], c.env[variable])
	for _, property := range properties {
		c.Properties.fill(property, value)
	}
	return err
}

func isYes(value string) bool {
	return slices.Contains([]string{"1", "yes", "true"}, strings.ToLower(value))
}

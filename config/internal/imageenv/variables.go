package imageenv

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jvm"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// This file turns environment variables such as KAFKA_LOG_DIRS into properties such as log.dirs. It imitates the start scripts of
// Kafka's container images, which write each variable as a line of server.properties.

// javaVariables are variables that configure Java, or Kafka's logging library.
var javaVariables = []string{
	"KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS",
	"KAFKA_GC_LOG_OPTS", "KAFKA_JMX_OPTS", "KAFKA_JMX_PORT", "KAFKA_JMX_HOSTNAME", "KAFKA_DEBUG",
	"KAFKA_LOG4J_OPTS", "KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_LOG4J_LOGGERS", "KAFKA_TOOLS_LOG4J_LOGLEVEL",
}

// nonPropertyVariables are other variables that begin with KAFKA_ and stand for no property.
var nonPropertyVariables = []string{jvm.Variable, "KAFKA_VERSION", "KAFKA_HOME", "KAFKA_LOG", topicsVariable, separatorVariable}

// emptyIsUnset are the properties for which the start scripts treat an empty variable like a missing one.
var emptyIsUnset = []string{"log.dirs", "listeners", "advertised.listeners", "broker.id", "node.id", "zookeeper.connect"}

// serviceLink matches the variables that Kubernetes sets for each service whose name begins with kafka. They only look like
// settings. Examples are KAFKA_SERVICE_HOST and KAFKA_PORT_9092_TCP for a service kafka, and KAFKA_SSL_SERVICE_PORT and
// KAFKA_SSL_PORT_9093_TCP for a service kafka-ssl.
var serviceLink = lazyregexp.New(`^KAFKA_(SERVICE_|PORT_|.*_SERVICE_(HOST$|PORT)|.*_PORT_\d+_(TCP|UDP|SCTP))`)

// isServiceLink reports whether Kubernetes has set a variable for a service. That includes KAFKA_PORT=tcp://10.0.0.1:9092.
// Its name could be that of a setting, so it is recognized by its value.
func isServiceLink(name, value string) bool {
	return serviceLink().MatchString(name) || (strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://"))
}

func (c *Container) addVariables() error {
	fromVariables := map[string]string{}
	var java []string
	for _, variable := range slices.Sorted(maps.Keys(c.env)) {
		property := propertyOf(variable)
		switch {
		case slices.Contains(javaVariables, variable):
			java = append(java, variable)
			continue
		case property == "", slices.Contains(nonPropertyVariables, variable), isBitnamiOption(variable):
			continue
		case c.env[variable] == "" && slices.Contains(emptyIsUnset, property):
			continue
		}
		// A variable with several lines can set several properties.
		values, err := c.propertiesAsKafkaReads(variable, c.correctName(property), c.env[variable])
		if err != nil {
			return err
		}
		for name, value := range values {
			if other, both := fromVariables[name]; both && other != value {
				return fmt.Errorf("%s and %s both stand for %s, and have different values: remove one of them",
					c.sources[name], variable, name)
			}
			fromVariables[name] = value
			c.sources[name] = variable
		}
	}
	if len(java) > 0 {
		c.Note("these variables have no effect, except for system properties (-D) about security and ZooKeeper, "+
			"because Gracchus does not run on Java: %s", strings.Join(java, ", "))
	}
	if err := c.checkAgainstMountedFile(fromVariables); err != nil {
		return err
	}
	maps.Copy(c.Properties, fromVariables)
	// Replace KRaft's authorizer by the one for ZooKeeper. Both have the same rules, and differ only in where they keep the ACLs.
	if class := "authorizer.class.name"; c.Properties.value(class) == "org.apache.kafka.metadata.authorizer.StandardAuthorizer" {
		c.Properties[class] = "kafka.security.authorizer.AclAuthorizer"
	}
	return nil
}

package imageenv

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// This file handles the variables that run commands or scripts.

// commands lists the variables with a shell command that prints the value of a property. wins says that the command runs even if
// the property's ordinary variable, such as KAFKA_BROKER_ID, is set. That is so in Bitnami's image, but not in wurstmeister's.
var commands = []struct {
	variable, property string
	wins               bool
}{
	{variable: "BROKER_ID_COMMAND", property: "broker.id"},
	{variable: "RACK_COMMAND", property: "broker.rack"},
	{variable: "KAFKA_BROKER_ID_COMMAND", property: "broker.id", wins: true},
	{variable: "KAFKA_NODE_ID_COMMAND", property: "node.id", wins: true},
	{variable: "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", property: "controller.quorum.voters", wins: true},
}

// runCommands replaces the variables that have commands by variables with their output. The commands run in environ.
func (env environment) runCommands(environ []string) error {
	for _, command := range commands {
		suffix := strings.ToUpper(strings.ReplaceAll(command.property, ".", "_"))
		plain, prefixed := "KAFKA_"+suffix, "KAFKA_CFG_"+suffix
		hasCommand := env[command.variable] != ""
		hasValue := env[plain] != ""
		if hasCommand && (command.wins || !hasValue) {
			output, err := env.run(command.variable, environ)
			if err != nil {
				return err
			}
			delete(env, prefixed) // the other name of the same property must not compete with the output
			env[plain] = output
		}
		delete(env, command.variable)
	}
	// The output of these two replaces _{HOSTNAME_COMMAND} and _{PORT_COMMAND} in other variables.
	for _, variable := range []string{"HOSTNAME_COMMAND", "PORT_COMMAND"} {
		if env[variable] == "" {
			continue
		}
		output, err := env.run(variable, environ)
		if err != nil {
			return err
		}
		for name, value := range env {
			env[name] = strings.ReplaceAll(value, "_{"+variable+"}", output)
		}
		// If nothing else says under which name clients reach the broker, advertise the host name that was printed.
		hasAddress := env["KAFKA_ADVERTISED_HOST_NAME"] != "" || env["KAFKA_LISTENERS"] != ""
		if variable == "HOSTNAME_COMMAND" && !hasAddress {
			env["KAFKA_ADVERTISED_HOST_NAME"] = output
		}
	}
	return nil
}

// run returns what the command in a variable prints.
func (env environment) run(variable string, environ []string) (string, error) {
	cmd := exec.Command("bash", "-c", env[variable])
	cmd.Env = environ
	cmd.Stderr = os.Stderr
	printed, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("the command in %s has failed: %w", variable, err)
	}
	output := strings.TrimRight(string(printed), "\n")
	if output == "" {
		return "", fmt.Errorf("the command in %s has printed nothing", variable)
	}
	return output, nil
}

// refuseScripts returns an error if the other image would run scripts of the operator before Kafka starts. Such scripts usually
// edit Kafka's files. Gracchus does not run them, so it would start without their settings.
func (c *Container) refuseScripts() error {
	const advice = "Gracchus runs no scripts before its start: use variables for the settings, and KAFKA_CREATE_TOPICS for topics"
	if c.env["CUSTOM_INIT_SCRIPT"] != "" {
		return fmt.Errorf("CUSTOM_INIT_SCRIPT is set. %s", advice)
	}
	// Bitnami's image runs these scripts once for each volume, and then leaves the file .user_scripts_initialized there.
	scripts, _ := filepath.Glob(c.path("/docker-entrypoint-initdb.d/*.sh"))
	if len(scripts) > 0 && c.isBitnami() && !exists(c.path("/bitnami/kafka/.user_scripts_initialized")) {
		return fmt.Errorf("%s has not run yet. %s", scripts[0], advice)
	}
	return nil
}

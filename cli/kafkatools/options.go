package kafkatools

import (
	"fmt"
	"slices"
	"strings"
)

// options are the options of one call of a Kafka command, by name without hyphens. Switches have the value "".
type options struct {
	values    map[string][]string
	order     []string // the names of the options, in the order of the call
	arguments []string // those without a hyphen in front
	switches  []string // the names of the command's options that take no value
}

// parseOptions reads the arguments of a command: --name value, --name=value and -name value.
func parseOptions(tool string, args []string) (*options, error) {
	known, ok := tools[tool]
	if !ok {
		return nil, fmt.Errorf("%q is no command of Kafka that exists here", tool)
	}
	withValue := strings.Fields(known.valueOptions)
	switches := strings.Fields(known.switches)
	o := &options{values: map[string][]string{}, switches: switches}
	for i := 0; i < len(args); i++ {
		name, isOption := strings.CutPrefix(args[i], "-")
		if !isOption || name == "" {
			o.arguments = append(o.arguments, args[i])
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimPrefix(name, "-"), "=")
		switch {
		case slices.Contains(switches, name): // a switch needs no value
		case !slices.Contains(withValue, name):
			return nil, fmt.Errorf("this %s has no option --%s; see gracchus --help for the commands of Gracchus", tool, name)
		case !hasValue && i+1 == len(args):
			return nil, fmt.Errorf("%s: --%s needs a value", tool, name)
		case !hasValue: // the value is the next argument
			i++
			value = args[i]
		}
		o.values[name] = append(o.values[name], value)
		o.order = append(o.order, name)
	}
	return o, nil
}

func (o *options) has(name string) bool { return len(o.values[name]) > 0 }

// get returns the last value of an option, or "".
func (o *options) get(name string) string {
	if all := o.values[name]; len(all) > 0 {
		return all[len(all)-1]
	}
	return ""
}

// pass returns the named options that are given, as flags of gracchus with the same names.
func (o *options) pass(names ...string) (args []string) {
	for _, name := range names {
		for _, value := range o.values[name] {
			if value == "" && slices.Contains(o.switches, name) {
				args = append(args, "--"+name)
			} else {
				args = append(args, "--"+name+"="+value)
			}
		}
	}
	return args
}

// connection returns the flags of gracchus that say how to reach the cluster, in alphabetical order.
func (o *options) connection() (args []string) {
	add := func(flag string, kafkaNames ...string) {
		for _, name := range kafkaNames {
			if value := o.get(name); value != "" {
				args = append(args, flag+value)
			}
		}
	}
	add("--bootstrap-server=", "bootstrap-server", "broker-list")
	add("--command-config=", "command-config", "producer.config", "consumer.config")
	slices.Sort(args)
	return args
}

// asArguments returns "--" followed by the values of an option, so that gracchus takes none of them for a flag.
func (o *options) asArguments(option string) []string {
	if !o.has(option) {
		return nil
	}
	return append([]string{"--"}, o.values[option]...)
}

// action returns which of the switches is given.
func (o *options) action(tool string, actions ...string) (string, error) {
	for _, a := range actions {
		if o.has(a) {
			return a, nil
		}
	}
	return "", fmt.Errorf("%s needs one of --%s", tool, strings.Join(actions, ", --"))
}

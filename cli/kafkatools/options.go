package kafkatools

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// options are the options of one call of a Kafka command, by name without hyphens. Switches have the value "".
type options struct {
	tool      string
	values    map[string][]string
	order     []string // the names of the options, in the order of the call
	arguments []string // those without a hyphen in front
	switches  []string // the names of the command's options that take no value
}

// commonSwitches belong to every tool.
const commonSwitches = "help version"

// parseOptions reads the arguments of a command: --name value, --name=value and -name value.
func parseOptions(tool string, args []string) (*options, error) {
	known, ok := tools[tool]
	if !ok {
		return nil, fmt.Errorf("%q is no command of Kafka that exists here", tool)
	}
	withValue := strings.Fields(known.valueOptions + " " + known.listOptions)
	withList := strings.Fields(known.listOptions)
	withOptionalValue := strings.Fields(known.optionalValues)
	o := &options{tool: tool, values: map[string][]string{}, switches: strings.Fields(known.switches + " " + commonSwitches)}
	for i := 0; i < len(args); i++ {
		name, isOption := strings.CutPrefix(args[i], "-")
		if !isOption || name == "" {
			o.arguments = append(o.arguments, args[i])
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimPrefix(name, "-"), "=")
		isLast := i+1 == len(args)
		switch {
		case slices.Contains(o.switches, name):
			isOn, err := strconv.ParseBool(cmp.Or(value, "true"))
			if err != nil {
				return nil, fmt.Errorf("%s: --%s takes no value", tool, name)
			}
			if !isOn {
				continue
			}
			value = ""
		case slices.Contains(withOptionalValue, name):
			if !hasValue && !isLast && !strings.HasPrefix(args[i+1], "-") {
				i++
				value = args[i]
			}
		case !slices.Contains(withValue, name):
			return nil, missingOption(tool, name)
		case !hasValue && isLast:
			return nil, fmt.Errorf("%s: --%s needs a value", tool, name)
		case !hasValue: // the value is the next argument
			i++
			value = args[i]
		}
		o.values[name] = append(o.values[name], value)
		o.order = append(o.order, name)
		for slices.Contains(withList, name) && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
			i++
			o.values[name] = append(o.values[name], args[i])
		}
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

// number returns the value of an option that takes an integer.
func (o *options) number(name string, otherwise int64) (int64, error) {
	if !o.has(name) {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(o.get(name)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("--%s: %q is no whole number", name, o.get(name))
	}
	return n, nil
}

// positive is like number, and refuses a value below 1.
func (o *options) positive(name string, otherwise int64) (int64, error) {
	n, err := o.number(name, otherwise)
	if err == nil && n < 1 {
		return 0, fmt.Errorf("--%s must be greater than 0", name)
	}
	return n, err
}

// millis converts the value of an option. It cuts a value at about 100 years, because a longer one would overflow.
func millis(n int64) time.Duration {
	const limit = 100 * 365 * 24 * 60 * 60 * 1000
	return time.Duration(min(max(n, -limit), limit)) * time.Millisecond
}

func parseNumber(option, text string) (int32, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("--%s: %q is no whole number of 32 bits", option, text)
	}
	return int32(n), nil
}

func parseNumbers(option string, texts []string) (numbers []int32, err error) {
	for _, text := range texts {
		n, err := parseNumber(option, text)
		if err != nil {
			return nil, err
		}
		numbers = append(numbers, n)
	}
	return numbers, nil
}

// list returns the items in all values of an option. Commas separate them.
func (o *options) list(name string) (items []string) {
	for item := range strings.SplitSeq(strings.Join(o.values[name], ","), ",") {
		if item := strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// pass returns the named options that are given, as flags of gracchus with the same names.
func (o *options) pass(names ...string) (args []string) {
	for _, name := range names {
		for _, value := range o.values[name] {
			if slices.Contains(o.switches, name) {
				args = append(args, "--"+name)
			} else {
				args = append(args, "--"+name+"="+value)
			}
		}
	}
	return args
}

// rename lets the tool find the values of an option under another name.
func (o *options) rename(from, to string) {
	o.values[to] = append(o.values[to], o.values[from]...)
	delete(o.values, from)
}

// given returns those of the options that the call has.
func (o *options) given(names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !o.has(name) })
}

// oneOf returns the one of these options that the call has.
func (o *options) oneOf(names ...string) (string, error) {
	given := o.given(names...)
	if len(given) != 1 {
		return "", fmt.Errorf("%s needs exactly one of --%s", o.tool, strings.Join(names, ", --"))
	}
	return given[0], nil
}

// need returns an error if one of the options is missing.
func (o *options) need(names ...string) error {
	for _, name := range names {
		if !o.has(name) {
			return fmt.Errorf("%s needs --%s", o.tool, name)
		}
	}
	return nil
}

// exclude returns an error if the call has the first option together with one of the others.
func (o *options) exclude(name string, others ...string) error {
	if given := o.given(others...); o.has(name) && len(given) > 0 {
		return fmt.Errorf("%s: --%s does not go with --%s", o.tool, given[0], name)
	}
	return nil
}

package api

import (
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// Clients read and change the levels of this broker's loggers as a configuration resource (KIP-412). A change lasts until
// the broker stops.

// loggers returns the levels of the loggers as configuration entries. name is the resource's name, which must be this
// broker's id.
func (h *describeConfigs) loggers(name string) (entries []config.Entry, err error) {
	if strings.TrimSpace(name) == "" {
		return nil, invalidRequest("Broker id must not be empty")
	}
	id, err := brokerResource(name, "Broker")
	if err != nil {
		return nil, err
	}
	if id != h.brokerID {
		return nil, invalidRequest("Unexpected broker id, expected %d but received %s", h.brokerID, name)
	}
	for _, l := range h.levels.All() {
		entries = append(entries, config.Entry{Name: l.Name, Value: l.Level, Source: kmsg.ConfigSourceDynamicBrokerLoggerConfig})
	}
	return entries, nil
}

// alterLoggers changes the levels of loggers. If one operation is invalid, it changes nothing.
func alterLoggers(levels *loglevel.Levels, ops []topics.ConfigOp, validateOnly bool) error {
	known := map[string]bool{}
	for _, l := range levels.All() {
		known[l.Name] = true
	}
	wanted := make([]slog.Level, len(ops))
	for i, o := range ops {
		if o.Op != kmsg.IncrementalAlterConfigOpSet && o.Op != kmsg.IncrementalAlterConfigOpDelete {
			return invalidRequest("%s operation is not allowed for the BROKER_LOGGER resource", o.Op)
		}
		if !known[o.Name] {
			return apierror.New(kerr.InvalidConfig, "Logger %s does not exist!", o.Name)
		}
		if o.Op == kmsg.IncrementalAlterConfigOpDelete {
			if o.Name == loglevel.Root {
				return invalidRequest("Removing the log level of the root logger is not allowed")
			}
			continue
		}
		level, ok := loglevel.Parse(*o.Value) // Value is not nil: checkOps has already refused a Set without a value
		if !ok {
			return apierror.New(kerr.InvalidConfig, "Cannot set the log level of %s to %s as it is not a supported log level. "+
				"Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN", o.Name, *o.Value)
		}
		wanted[i] = level
	}
	if validateOnly {
		return nil
	}
	for i, o := range ops {
		if o.Op == kmsg.IncrementalAlterConfigOpDelete {
			levels.Unset(o.Name)
		} else {
			levels.Set(o.Name, wanted[i])
		}
		levels.LogChange(o.Name)
	}
	return nil
}

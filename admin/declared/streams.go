package declared

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// StreamsChange changes the settings of a streams group. The group need not exist yet: only its application can create it.
type StreamsChange struct {
	Name     string
	Settings Settings
}

// streamsGroup returns the settings of an entry in the file's section "streams".
func (r *reader) streamsGroup(e entry) map[string]string {
	name := e.key.Value
	if other, twice := r.file.queues[name]; twice {
		r.fail(e.key, "%s also stands under queues, in line %d; a group has only one type", name, other.line)
	}
	fields := r.fields(e.value, "streams group "+name, "config") // "config" is the only key that is allowed
	return r.config(fields["config"], checkStreamsSetting)
}

func checkStreamsSetting(name, value string) error {
	if !groupconfig.IsStreamsSetting(name) {
		return fmt.Errorf("a streams group has no setting %.100q; docs/reference/settings.md lists the settings", name)
	}
	return groupconfig.CheckStored(map[string]string{name: value})
}

// readGroupSettings returns the settings of groups by name, with their defaults.
func readGroupSettings(ctx context.Context, client *kgo.Client, names []string) (map[string]admin.ConfigValues, error) {
	if len(names) == 0 {
		return nil, nil
	}
	// This finds a broker that knows the settings of groups. Any group's name will do for that.
	settings, err := admin.OpenGroupSettings(ctx, client, names[0])
	if err != nil {
		return nil, err
	}
	return admin.DescribeWithDefaults(ctx, settings.Broker, kmsg.ConfigResourceTypeGroupConfig, names)
}

// readListedStreams reads the settings of the streams groups in listed, for an export. If the user lacks the right
// to read them, that is no error: addStreams turns it into a warning.
func (c *Cluster) readListedStreams(ctx context.Context, client *kgo.Client, listed []admin.Group) (err error) {
	c.streams, err = readGroupSettings(ctx, client, admin.Names(admin.OfType(listed, admin.StreamsGroup)))
	if admin.IsDenial(err) {
		c.hiddenStreams = err
		return nil
	}
	return err
}

// readStreamsWarnings finds the topics to which the file adds partitions, and asks which streams applications use them. Such an
// application can stop when the number of partitions changes.
func (c *Cluster) readStreamsWarnings(ctx context.Context, client *kgo.Client, f *File) {
	var growing []string
	for name, present := range c.topics {
		if f.topics[name].partitions > present.partitions {
			growing = append(growing, name)
		}
	}
	if len(growing) > 0 {
		c.streamsWarnings = admin.StreamsGrowthWarnings(ctx, client, growing)
	}
}

// planStreams adds a change to the plan for each streams group whose settings differ from the file. The change also deletes the
// group's streams settings that the file lacks.
func (p *planner) planStreams() {
	for name, wanted := range sorted(p.file.streams) {
		if changes := compare(p.cluster.streams[name], wanted, groupconfig.IsStreamsSetting); len(changes) > 0 {
			p.Streams = append(p.Streams, StreamsChange{name, changes})
		}
	}
}

func (e *exporter) addStreams(c *Cluster) {
	if c.hiddenStreams != nil {
		e.warnings = append(e.warnings, "the file may lack the settings of some streams groups: "+c.hiddenStreams.Error())
	}
	for name, present := range sorted(c.streams) {
		n := newMap()
		config := newMap()
		overrides := e.exportableSettings("streams group "+name, present, groupconfig.IsSetting)
		for setting, value := range sorted(overrides) {
			if groupconfig.IsStreamsSetting(setting) { // the settings of other types of groups have no effect here
				put(config, setting, newValue(value))
			}
		}
		if len(config.Content) > 0 {
			put(n, "config", config)
			e.addEntry("streams", name, n)
		}
	}
}

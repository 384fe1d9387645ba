package console

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// allowHalfMessages is the value of the form field "checks" that allows half messages: records that the brokers hold back until the
// producer commits them.
const allowHalfMessages = "allow"

// newRelayNeed is the ACL that a user needs for this dialog. The text names the further rights, which depend on the input.
var newRelayNeed = needs(acl.Create, aNewTopic).
	and("READ on the relay topic, WRITE on the topics that it names, and CREATE on the missing ones")

// createRelay returns the dialog that creates a relay topic. The cluster may change after the preview, so p.do plans again, and
// stops if the new plan does more than the preview has shown.
func createRelay(r *request) (*dialog, error) {
	d := &dialog{
		Title: "Create a relay topic", Back: link("Show the relay topics", "/relays"), Fields: newRelayFields(),
		Lead: "Producers write to a relay topic. The brokers forward each record to the topics whose routes it matches, " +
			"and consumers read those. " +
			"It needs only a name and a route. An empty field has the default.",
	}
	d.plan = func() (*plan, error) {
		topic, err := parseNewRelay(r)
		if err != nil {
			return nil, err
		}
		d.subject = []any{"topic", topic.Name}
		planned, err := relays.PlanCreation(r.Context(), r.client, topic)
		if err != nil {
			return nil, err
		}
		if planned.Presence == relays.Exists && len(planned.NewTopics) == 0 {
			return nil, errForm("The relay topic %s exists already, and has these settings.", quote(topic.Name))
		}
		p := previewRelay(planned)
		p.do = func(r *request) error {
			now, err := relays.PlanCreation(r.Context(), r.client, topic)
			if err != nil {
				return err
			}
			if !now.IsWithin(planned) {
				return errChanged
			}
			return p.logSteps(func(report newtopic.Report) error { return now.Execute(r.Context(), r.client, report) })
		}
		return p, nil
	}
	return d, nil
}

func newRelayFields() []field {
	return slices.Concat([]field{
		{Name: "name", Label: "Name", Help: "Such as orders.in. What cannot be passed on goes to the topic NAME.failed."},
		{Name: "routes", Label: "Routes, one in each line", Rows: 3, Example: "orders=#\neu-orders=order.*.eu",
			Help: "Write TARGET=CONDITION. A missing target is created. The condition # takes all records. Any other is a pattern for the key, " +
				"or for the header relay.key: dots separate words, * matches one word, and # any number. " +
				"NAME:PATTERN looks at another header. & means “and”, and | means “or”."},
		{Name: "alternate", Label: "Topic for unrouted records", Example: "None", Help: "Without one, they go to NAME.failed."},
		{
			Name:    "delay",
			Label:   "Delay",
			Example: "None",
			Help:    "Such as 30s or 7d. A record waits this long, unless its headers give another time.",
		},
		{Name: "dedup", Label: "Drop duplicates within", Example: "Never",
			Help: "Such as 10m. Within this time, records with the same header relay.dedup.id are passed on once."},
		{Name: "checks", Label: "Half messages", Options: []string{"", allowHalfMessages},
			Titles: map[string]string{"": "Not needed", allowHalfMessages: "Allow them"},
			Help:   "A half message waits until its producer commits it. The brokers ask about undecided ones in the topic NAME.checks."},
	}, sizeFields(), []field{
		{Name: "settings", Label: "Other settings of the relay topic, one in each line", Rows: 2, Example: "max.message.bytes=10MiB"},
	})
}

// parseNewRelay reads the form. An empty field sets nothing.
func parseNewRelay(r *request) (topic *relays.Topic, err error) {
	wish := relays.Wish{Name: r.field("name"), Checks: r.field("checks") == allowHalfMessages}
	if wish.Name == "" {
		return nil, errForm("Enter a name.")
	}
	lines := lists.Filter(strings.Split(r.textArea("routes"), "\n"), func(line string) bool { return strings.TrimSpace(line) != "" })
	wish.Routes, err = relays.ParseRoutes(lines)
	if err != nil {
		return nil, errNothingChanged(err)
	}
	wish.Size, err = r.newSize()
	if err != nil {
		return nil, err
	}
	wish.Settings, err = r.properties("settings")
	if err != nil {
		return nil, err
	}
	// Each of these form fields stands for one setting, which the field "settings" must not have too.
	settingFields := []struct {
		name, label, setting string
		isSpan               bool // the user types a duration such as 30s, and the setting takes milliseconds
	}{
		{name: "alternate", setting: relayconfig.AlternateTopic},
		{name: "delay", label: "Delay", setting: relayconfig.DelayMS, isSpan: true},
		{name: "dedup", label: "Drop duplicates within", setting: relayconfig.DedupWindowMS, isSpan: true},
	}
	for _, f := range settingFields {
		value := r.field(f.name)
		if value == "" {
			continue
		}
		if _, twice := wish.Settings[f.setting]; twice {
			return nil, errSetTwice(f.setting)
		}
		if f.isSpan {
			value, err = timetext.SpansInMS(value)
			if err != nil {
				return nil, errForm("%s: %v.", f.label, err)
			}
		}
		wish.Settings[f.setting] = value
	}
	topic, err = wish.Check()
	if err != nil {
		return nil, errNothingChanged(err)
	}
	return topic, nil
}

// previewRelay returns the texts of the preview, and of the page that follows the change (p.done). It begins with the texts for a new
// relay topic, and replaces them if the topic exists already. The change then only adds what the topic lacks: the other topics that
// it needs (relays.Exists), or the settings that it has lost in a restore of ZooKeeper (relays.Lost).
func previewRelay(planned *relays.Creation) *plan {
	name := quote(planned.Name)
	p := &plan{
		Text:  "This creates the relay topic " + name + ", and the missing topics that it needs. It cannot become an ordinary topic later.",
		Sheet: newStepSheet(), Warnings: asWarnings(planned.Warnings), Button: "Create the relay topic",
		done: outcome{Title: "The relay topic is created", Text: "Producers can write to " + name + " now."},
	}
	switch planned.Presence {
	case relays.Exists:
		p.Text = "The relay topic " + name + " exists already, but it lacks these topics."
		p.Button = "Create the topics"
		p.done = outcome{Title: "The topics are created", Text: "The relay topic " + name + " has all that it needs."}
	case relays.Lost:
		p.Text = "The relay topic " + name + " has lost its settings in a restore. It gets these."
		p.Button = "Give it the settings"
		p.done = outcome{Title: "The relay topic has its settings again", Text: "It goes on after: gracchus restore --confirm " + planned.Name}
	}
	p.done.Links = []linkView{
		link("Show the relay topic", "/relay", "name", planned.Name),
		link("Write a message", writePath, "topic", planned.Name),
	}
	p.Sheet.addNewTopics(planned.NewTopics...)
	if planned.Presence != relays.Exists {
		p.addSettings(planned.Config)
	}
	return p
}

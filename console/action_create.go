package console

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	adminexplain "github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

func createTopicDialog(r *request) (*dialog, error) {
	d := &dialog{Title: "Create a topic", SkipPreviewButton: "Create the topic", Back: link("Show the topics", "/topics")}
	d.Fields = []field{
		{Name: "name", Label: "Name"},
		{Name: "partitions", Label: "Partitions", Type: "number", Example: "Default"},
		{Name: "replicas", Label: "Replicas", Type: "number", Example: "Default"},
		{Name: "settings", Label: "Configuration, one property in each line", Rows: 4, Example: "retention.ms=7d",
			Help: "Times and sizes may have units, such as 7d and 10GiB."},
	}
	d.plan = func() (*plan, error) {
		t, err := parseNewTopic(r)
		if err != nil {
			return nil, err
		}
		d.subject = []any{"topic", t.name, "configuration", strings.TrimSpace(r.textArea("settings"))}
		p := &plan{Text: "This creates the topic " + quote(t.name) + ".", Warnings: asWarnings(t.warnings(r)), Button: d.SkipPreviewButton}
		p.do = func(confirmation *request) error { return t.create(confirmation, p) }
		return p, nil
	}
	return d, nil
}

type wantedTopic struct {
	name     string
	size     newtopic.Size
	settings map[string]string
}

func parseNewTopic(r *request) (t wantedTopic, err error) {
	t.name = r.field("name")
	if t.name == "" {
		return t, errForm("Enter a name.")
	}
	t.size, err = r.newSize()
	if err != nil {
		return t, err
	}
	t.settings, err = r.properties("settings")
	return t, err
}

func (r *request) newSize() (newtopic.Size, error) {
	const partitionBits, replicaBits = 32, 16 // the sizes of these numbers in Kafka's protocol
	partitions, err := optionalCount(r.field("partitions"), "partitions", partitionBits)
	if err != nil {
		return newtopic.Size{}, err
	}
	replicas, err := optionalCount(r.field("replicas"), "replicas", replicaBits)
	return newtopic.Size{Partitions: int32(partitions), Replicas: int16(replicas)}, err
}

// properties reads a text area with a setting in each line. Its values may have units.
func (r *request) properties(area string) (map[string]string, error) {
	lines, err := pairs(r.textArea(area), "a property")
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, line := range lines {
		name, value := line[0], line[1]
		if _, twice := settings[name]; twice {
			return nil, errForm("The property %s is there twice.", quote(name))
		}
		settings[name], err = admin.ParseValue(name, strings.TrimSpace(value))
		if err != nil {
			return nil, errForm("The property %v.", err) // err reads "NAME takes ..., not VALUE"
		}
	}
	return settings, nil
}

func (t wantedTopic) configs() map[string]*string {
	configs := map[string]*string{}
	for name, value := range t.settings {
		configs[name] = &value
	}
	return configs
}

// warnings validates the creation, and returns warnings about the settings that the topic would get. If the brokers refuse the
// topic it returns none, because the creation itself reports that.
func (t wantedTopic) warnings(r *request) []string {
	ctx, cancel := admin.WarningContext(r.Context())
	defer cancel()
	validated, _ := r.admin.ValidateCreateTopics(ctx, t.size.Partitions, t.size.Replicas, t.configs(), t.name)
	if validated[t.name].Err != nil {
		return nil
	}
	return admin.DefaultsOf(validated[t.name]).CreationWarnings(t.name, int(t.size.Replicas), t.settings)
}

// create creates the topic, and writes the result into the plan.
func (t wantedTopic) create(r *request, p *plan) error {
	created, err := r.admin.CreateTopic(r.Context(), t.size.Partitions, t.size.Replicas, t.configs(), t.name)
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists):
		topicExists := adminexplain.For(err, created.ErrMessage, "topic %s", quote(t.name)) // a clause that begins with "topic NAME"
		return errForm("The %v.", topicExists)
	case err != nil && isExplainedRefusal(err, created.ErrMessage):
		return errForm("The cluster has refused the topic: %s.", strings.TrimSuffix(created.ErrMessage, "."))
	case err != nil:
		return err
	}
	text := "The topic " + quote(t.name) + " is ready"
	if created.NumPartitions > 0 { // the response has these numbers only if the user may see the topic's configuration
		p.details = append(p.details, "partitions", created.NumPartitions, "replicas", created.ReplicationFactor)
		text += ", with " + counted(created.NumPartitions, "partition") + " and " + counted(int64(created.ReplicationFactor), "replica")
	}
	awaitTopic(r.Context(), r.admin, t.name)
	p.done = outcome{Title: "The topic is created", Text: text + ".", Links: []linkView{
		{Title: "Show it", Address: address("/topic", nil, "name", t.name)},
		{Title: "Write a message", Address: address(writePath, nil, "topic", t.name)},
	}}
	return nil
}

// isExplainedRefusal reports whether the brokers have refused a request for good, for a reason that their message gives.
func isExplainedRefusal(err error, message string) bool {
	return message != "" && !admin.IsDenial(err) && !kerr.IsRetriable(err)
}

// optionalCount reads a positive number that fits into a signed integer of this many bits. For an empty field it returns −1,
// which asks for the brokers' default.
func optionalCount(text, what string, bits int) (int64, error) {
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, bits)
	if err != nil || n < 1 {
		return 0, errForm("%s is not a number of %s. Enter a number from 1, or nothing.", quote(text), what)
	}
	return n, nil
}

// awaitTopic waits a moment until the client knows a new topic, so that links to it work.
func awaitTopic(ctx context.Context, client *kadm.Client, name string) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for {
		topics, err := client.ListTopics(ctx, name)
		if err != nil {
			return // give up, because the wait is only a convenience
		}
		if !kerr.IsRetriable(topics[name].Err) {
			return // the topic is known now, or waiting does not help
		}
		if err := async.Sleep(ctx, 50*time.Millisecond); err != nil {
			return
		}
	}
}

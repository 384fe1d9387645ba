package console

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// createForm is the page that creates a topic.
type createForm struct {
	Form                                 actionForm
	Name, Partitions, Replicas, Settings string
}

func (a *actions) showCreate(r *request) error {
	return a.createPage(r, createForm{}, nil)
}

func (a *actions) createPage(r *request, f createForm, failure error) error {
	f.Form = a.newForm(r, failure)
	return r.showForm(f.Form, page{title: "Create a topic", content: f.html()})
}

func (a *actions) postCreate(r *request) error {
	f := createForm{Name: r.field("name"), Partitions: r.field("partitions"), Replicas: r.field("replicas"), Settings: r.textArea("settings")}
	ch, err := f.change(r.admin)
	if err == nil {
		err = a.perform(r, ch)
	}
	if err != nil {
		return a.createPage(r, f, err)
	}
	return nil
}

func (f createForm) change(admin *kadm.Client) (*change, error) {
	if f.Name == "" {
		return nil, errForm("Enter a name.")
	}
	partitions, partitionsErr := optionalCount(f.Partitions, "partitions", 32)
	replicas, replicasErr := optionalCount(f.Replicas, "replicas", 16)
	lines, settingsErr := pairs(f.Settings, "a property")
	if err := cmp.Or(partitionsErr, replicasErr, settingsErr); err != nil {
		return nil, err
	}
	settings := map[string]*string{}
	for _, line := range lines {
		if settings[line[0]] != nil {
			return nil, errForm("The property %s is there twice.", quote(line[0]))
		}
		settings[line[0]] = new(strings.TrimSpace(line[1]))
	}
	ch := &change{action: "create-topic", needs: "CREATE on the topic or on the cluster", details: []any{"topic", f.Name, "configuration", strings.TrimSpace(f.Settings)}}
	ch.do = func(r *request) (outcome, error) {
		ctx := r.Context()
		created, err := admin.CreateTopic(ctx, int32(partitions), int16(replicas), settings, f.Name)
		switch {
		case errors.Is(err, kerr.TopicAlreadyExists):
			return outcome{}, errForm("The topic %s exists already, or is being deleted.", quote(f.Name))
		case err != nil && created.ErrMessage != "" && !forbidden(err) && !kerr.IsRetriable(err):
			return outcome{}, errForm("The cluster has refused the topic: %s.", strings.TrimSuffix(created.ErrMessage, "."))
		case err != nil:
			return outcome{}, err
		}
		text := "The topic " + quote(f.Name) + " is ready"
		if created.NumPartitions > 0 { // the user may see its configuration
			ch.details = append(ch.details, "partitions", created.NumPartitions, "replicas", created.ReplicationFactor)
			text += ", with " + counted(created.NumPartitions, "partition") + " and " + counted(int64(created.ReplicationFactor), "replica")
		}
		awaitTopic(ctx, admin, f.Name)
		return outcome{Title: "The topic is created", Text: text + ".", section: topicsSection, Links: []view{
			{Title: "Show it", Address: address("/topic", nil, "name", f.Name)},
			{Title: "Write a message", Address: address(writePath, nil, "topic", f.Name)},
		}}, nil
	}
	return ch, nil
}

// optionalCount reads a number from 1 that fits into so many bits. An empty field is −1.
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
func awaitTopic(ctx context.Context, admin *kadm.Client, name string) {
	ctx, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	for {
		if topics, err := admin.ListTopics(ctx, name); err != nil || !kerr.IsRetriable(topics[name].Err) {
			return
		}
		if async.Sleep(ctx, 50*time.Millisecond) != nil {
			return
		}
	}
}

package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A queue is created in three stages. parseNewQueue turns the form into a queues.Wish, which is what the user asks for.
// queues.PlanCreation compares the wish with the cluster, and returns the steps of the creation as a *queues.Plan. previewQueue
// describes these steps in a preview, which is a *plan.

// The values of the choices in the form of a new queue. The empty value is the default of each.
const (
	onlyNewRecords = "new"
	keepLetters    = "copy"
	orderByKey     = "key"
)

// newQueueNeed describes the rights that a user needs to create a queue: ALTER_CONFIGS on the new queue, and further rights that
// depend on the form's input. The text about the further rights is for display.
var newQueueNeed = needs(acl.AlterConfigs, aNewQueue).
	and("READ on it and on its topics, CREATE on the missing topics, and WRITE on a dead letter topic")

// createQueue returns the dialog that creates a queue. After the confirmation, the dialog works out the steps again. It stops if they
// do more than the preview has shown.
func createQueue(r *request) (*dialog, error) {
	d := &dialog{
		Title: "Create a queue", Back: link("Show the queues", "/queues"), Fields: newQueueFields(),
		Lead: "A queue hands each record of a topic to one of its workers, and delivers it again if that worker fails. " +
			"It needs only a name and a topic. An empty field has the default.",
	}
	d.plan = func() (*plan, error) {
		wish, err := parseNewQueue(r)
		if err != nil {
			return nil, err
		}
		d.subject = []any{"group", wish.Name, "topics", strings.Join(wish.Topics, ",")}
		shownSteps, err := queues.PlanCreation(r.Context(), r.client, wish)
		if err != nil {
			return nil, err
		}
		preview := previewQueue(wish, shownSteps)
		preview.do = func(r *request) error {
			currentSteps, err := queues.PlanCreation(r.Context(), r.client, wish)
			if err != nil {
				return queueFailure(err)
			}
			if !currentSteps.IsWithin(shownSteps) {
				return errChanged
			}
			return preview.logSteps(func(report newtopic.Report) error {
				return queueFailure(currentSteps.Execute(r.Context(), r.client, report))
			})
		}
		return preview, nil
	}
	return d, nil
}

func newQueueFields() []field {
	return slices.Concat([]field{
		{Name: "name", Label: "Name", Help: "Workers join the queue by this name, which is their group.id."},
		{
			Name:  "topics",
			Label: "Topics",
			Help:  "Producers write the jobs there. Put commas between several topics. A missing topic is created.",
		},
		{Name: "start", Label: "Begin with", Options: []string{"", onlyNewRecords},
			Titles: map[string]string{"": "The oldest record", onlyNewRecords: "New records only"}},
		{Name: "retry", Label: "Waits before a retry", Example: "None",
			Help: "Such as 10s, 1m, 1h. After a failure, a job waits this long for its next delivery. The last wait repeats."},
		{Name: "deliveries", Label: "Deliveries of a job", Type: "number", Example: "Default",
			Help: "The queue gives a job up after so many. The default is usually 5, or as many as the waits need."},
		{Name: "letters", Label: "Jobs that are given up", Options: []string{"", keepLetters},
			Titles: map[string]string{"": "Drop them", keepLetters: "Keep them as dead letters"},
			Help:   "Dead letters go to the topic dlq.NAME, from where you can send them back."},
		{Name: "lock", Label: "Time for a job", Example: "5m",
			Help: "Such as 30s or 1h. After that, another worker gets the job. The word session means as long as the worker lives."},
		{Name: "ttl", Label: "Give up jobs older than", Example: "Never", Help: "Such as 1h or 7d."},
		{Name: "order", Label: "Order", Options: []string{"", orderByKey},
			Titles: map[string]string{"": "Any order", orderByKey: "One job of each key at a time"}},
		{Name: "priority", Label: "Priority", Example: "None", Help: "With several topics: the urgent ones, with the most urgent first."},
	}, sizeFields(), []field{
		{Name: "settings", Label: "Other settings of the queue, one in each line", Rows: 2, Example: "gracchus.prefetch=10"},
	})
}

// parseNewQueue reads the form. An empty field sets nothing.
func parseNewQueue(r *request) (queues.Wish, error) {
	wish := queues.Wish{
		Name:    r.field("name"),
		Topics:  groupconfig.SplitList(r.field("topics")),
		OnlyNew: r.field("start") == onlyNewRecords,
		// If the queue exists and its locks last as long as their worker ("session"), a time in this field must also switch it to
		// locks that expire. TimedLock asks for that.
		TimedLock: r.field("lock") != "" && r.field("lock") != "session",
	}
	settingFields := []struct {
		name, label string
		parse       func(string) (admin.Property, error)
	}{
		{"retry", "Waits before a retry", func(v string) (admin.Property, error) { return queues.ParseRetry(groupconfig.SplitList(v)) }},
		{"deliveries", "Deliveries of a job", asProperty(groupconfig.DeliveryLimit)},
		{"lock", "Time for a job", queues.ParseLock},
		{"ttl", "Give up jobs older than", queues.ParseTTL},
		{"order", "Order", asProperty(groupconfig.Order)},
		{"priority", "Priority", func(v string) (admin.Property, error) { return queues.Priority(groupconfig.SplitList(v)), nil }},
	}
	for _, f := range settingFields {
		if r.field(f.name) == "" {
			continue
		}
		setting, err := f.parse(r.field(f.name))
		if err != nil {
			return wish, errForm("%s: %v.", f.label, err)
		}
		wish.Set = append(wish.Set, setting)
	}
	if r.field("letters") == keepLetters {
		wish.LetterTopic = queues.DefaultLetterTopic(wish.Name)
		letters, err := queues.LetterSettings(wish.LetterTopic)
		if err != nil {
			return wish, errNothingChanged(err)
		}
		wish.Set = append(wish.Set, letters...)
	}
	others, err := r.properties("settings")
	if err != nil {
		return wish, err
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if admin.HasProperty(wish.Set, name) {
			return wish, errSetTwice(name)
		}
		wish.Set = append(wish.Set, admin.Property{Name: name, Value: others[name]})
	}
	wish.Size, err = r.newSize()
	if err != nil {
		return wish, err
	}
	if err := wish.CheckCreation(); err != nil {
		return wish, errNothingChanged(err)
	}
	return wish, nil
}

// asProperty returns a parser that takes the text of a field unchanged, as the value of the named setting.
func asProperty(name string) func(string) (admin.Property, error) {
	return func(value string) (admin.Property, error) { return admin.Property{Name: name, Value: value}, nil }
}

func previewQueue(wish queues.Wish, steps *queues.Plan) *plan {
	name := quote(wish.Name)
	start := "the oldest record"
	if wish.OnlyNew {
		start = "the records that come next"
	}
	p := &plan{
		Text:  "This creates the queue " + name + ". It reads " + strings.Join(wish.Topics, ", ") + ", and begins with " + start + ".",
		Sheet: newStepSheet(), Warnings: asWarnings(steps.Warnings), Button: "Create the queue",
	}
	p.done = outcome{Title: "The queue is created", Text: "The queue " + name + " waits for workers. To try one, run: gracchus consume " +
		wish.Topics[0] + " --queue " + text.ShellWord(wish.Name)}
	if steps.Exists { // the "place" in the text is the queue's offsets
		p.Text = "The queue " + name + " exists already. It keeps its place, and gets these settings. " +
			"In a topic that is new to it, it begins with " + start + "."
		p.Button = "Change the queue"
		p.done = outcome{Title: "The queue is changed", Text: "The queue " + name + " has the settings now."}
	}
	p.Text += " " + describeFailures(steps)
	if steps.Dangerous { // for example, the change cannot be undone
		p.confirmByTyping(wish.Name)
	}
	p.done.Links = []linkView{link("Show the queue", "/queue", "id", wish.Name), link("Write a message", writePath, "topic", wish.Topics[0])}
	p.Sheet.addNewTopics(steps.NewTopics...)
	if steps.NewLetterTopic != nil {
		p.Sheet.addNewTopics(*steps.NewLetterTopic)
	}
	if steps.EnablesLetterTopic {
		p.Sheet.add("Change topic", wish.LetterTopic, "It takes dead letters")
	}
	settings := map[string]string{}
	for _, s := range steps.Change.Set {
		settings[s.Name] = s.Value
	}
	p.addSettings(settings)
	return p
}

// describeFailures says in words what the settings mean for a job that fails.
func describeFailures(steps *queues.Plan) string {
	end := "it is dropped"
	if topic := steps.Value(groupconfig.DeadLetterTopic); topic != "" {
		end = "it goes to the topic " + topic
	}
	return "If a job fails " + steps.Value(groupconfig.DeliveryLimit) + " times, or a worker rejects it, " + end + "."
}

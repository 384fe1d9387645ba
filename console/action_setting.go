package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// settingEdit is the change of one setting. The request names only this setting, so it cannot reset the others.
type settingEdit struct {
	resource admin.Resource // the topic, group or broker that has the setting
	name     string
	present  admin.ConfigValues // all its settings before the change
	set      []admin.Property   // after withInput, either this or remove has one element
	remove   []string
}

const allBrokers = "All brokers"

func editSetting(r *request) (d *dialog, err error) {
	e := settingEdit{resource: r.selectResource(), name: r.URL.Query().Get("name")}
	if e.present, err = r.configValues(e.resource); err != nil {
		return nil, err
	}
	c, known := e.present[e.name]
	if !known || !isEditable(c) {
		return nil, errForm("The console cannot edit %s. The setting is unknown, is a secret, or needs a restart of the broker.", quote(e.name))
	}
	s := newSetting(e.resource, c)
	kind := r.kindOf(e.resource)
	d = &dialog{
		Title:  "Edit " + e.name + " of " + kind + " " + e.resource.Name,
		Lead:   s.About,
		Back:   link("Show the settings", "/configuration", kind, e.resource.Name),
		Facts:  []parameter{{"Now", withHint(e.name, s.Value)}, {"Set by", s.Source}, {"Default", s.Default}},
		Fields: []field{{Name: "value", Label: "New value", Value: s.Value}},
		// The action stops if this state changes between two steps. The cleanup policy is part of it, because the policy decides
		// whether the edit deletes records.
		state:   digest(s.Value, s.Source, s.Default, e.present.Text("cleanup.policy")),
		subject: []any{kind, e.resource.Name, "setting", e.name},
	}
	if takes := admin.ValueHelp(e.name); takes != "" {
		d.Fields[0].Help = "Enter " + takes + "."
	}
	if c.ConfigType == kmsg.ConfigTypeBoolean {
		d.Fields[0].Options = []string{"false", "true"}
		d.Fields[0].Value = strings.ToLower(s.Value)
	}
	switch e.resource.Type {
	case kmsg.ConfigResourceTypeTopic:
		topic, err := openTopic(r, e.resource.Name)
		if err != nil {
			return nil, err
		}
		d.state += fmt.Sprint(topic.ID()) // detects a topic that was deleted and created again
	case kmsg.ConfigResourceTypeBroker:
		scope := field{Name: "scope", Label: "For", Options: []string{"Broker " + e.resource.Name, allBrokers}}
		if c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			scope.Value = allBrokers
		}
		if ruleconfig.IsSetting(e.name) { // one broker cannot have rules of its own
			scope.Options = []string{allBrokers}
		}
		d.Fields = append(d.Fields, scope)
	}
	isSetForBrokers := e.resource.Type == kmsg.ConfigResourceTypeBroker && c.Dynamic()
	if c.IsOwn(e.resource) || isSetForBrokers { // there is a value to remove: of this resource, or of all brokers
		d.Reset = "Use the default" // a second button, which sends the field "reset"
	}
	d.plan = func() (*plan, error) {
		edit, err := e.withInput(r)
		if err != nil {
			return nil, err
		}
		return edit.preview(r)
	}
	return d, nil
}

// withInput returns a copy of e that has what the user has entered: the scope, and the value to set or to remove.
func (e settingEdit) withInput(r *request) (_ settingEdit, err error) {
	if e.resource.Type == kmsg.ConfigResourceTypeBroker && r.field("scope") == allBrokers {
		e.resource.Name = "" // the broker without a name stands for the defaults of all brokers
		if e.present, err = r.configValues(e.resource); err != nil {
			return e, err
		}
	}
	if wantsDefault := r.field("reset") != ""; wantsDefault {
		if !e.present[e.name].IsOwn(e.resource) {
			return e, errForm("No value is set for %s, so there is none to remove.", e.resource)
		}
		e.remove = []string{e.name}
		return e, nil
	}
	value, err := admin.ParseValue(e.name, r.field("value"))
	if err != nil {
		return e, problem{status: http.StatusConflict, text: "Nothing has changed, because " + err.Error() + "."}
	}
	e.set = []admin.Property{{Name: e.name, Value: value}}
	return e, nil
}

func (e settingEdit) isForAllBrokers() bool {
	return e.resource.Type == kmsg.ConfigResourceTypeBroker && e.resource.Name == ""
}

func (e settingEdit) preview(r *request) (*plan, error) {
	if e.resource.Type != kmsg.ConfigResourceTypeGroupConfig { // for a group or a queue, findEffects validates the change
		if err := e.resource.Validate(r.Context(), r.brokerFor(e.resource), e.set, e.remove); err != nil {
			return nil, err
		}
	}
	effects, err := e.findEffects(r)
	if err != nil {
		return nil, err
	}
	isInternal := e.resource.Type == kmsg.ConfigResourceTypeTopic && protocol.IsOwnTopic(e.resource.Name)
	if isInternal && effects.Dangerous { // the console makes no dangerous change to one of the brokers' own topics
		return nil, errInternal(e.resource.Name)
	}
	p := e.describe()
	for _, further := range effects.furtherSettings() { // some settings of a queue work only together with another one
		p.Text = "The change applies at once. It needs a further setting, and all others stay as they are."
		p.Sheet.add(further.Name, withHint(further.Name, e.present.Text(further.Name)), withHint(further.Name, further.Value))
		p.details = append(p.details, further.Name, further.Value)
	}
	p.Warnings = append(p.Warnings, asWarnings(slices.Concat(effects.Warnings, effects.readerWarnings))...)
	if effects.deletedRecords != unknown { // they are counted only for a shorter retention
		p.Text += " The topic now has " + counted(effects.deletedRecords, "record") + " beyond the new retention."
	}
	if isInternal || effects.Dangerous {
		name := e.resource.Name
		if e.resource.Type == kmsg.ConfigResourceTypeBroker {
			name = e.resource.String() // "broker 1" or "all brokers"
		}
		p.confirmByTyping(name)
	}
	p.do = func(r *request) error { return e.execute(r, effects) }
	return p, nil
}

// describe returns a plan with the texts about the edited setting itself. Its field details has key-value pairs for slog.
func (e settingEdit) describe() *plan {
	p := &plan{
		Text:   "The change applies at once. All other settings stay as they are.",
		Sheet:  newSheet("Setting", "Now", "New"),
		Button: "Change the setting",
		done:   outcome{Title: "The setting is changed"},
	}
	if e.isForAllBrokers() {
		p.details = []any{"scope", e.resource.String()}
		p.warn("This applies to all brokers, except those that were given their own value while they ran.")
	}
	p.details = append(p.details, "old", e.present.Text(e.name))
	oldText, defaultText := e.oldAndDefaultTexts()
	if e.set == nil {
		p.Sheet.add(e.name, oldText, defaultText)
		p.details = append(p.details, "removed", true)
		p.done.Text = "The value of " + e.name + " is removed from " + e.resource.String() + "."
		return p
	}
	newText := withHint(e.name, e.set[0].Value)
	p.Sheet.add(e.name, oldText, newText)
	p.details = append(p.details, "new", e.set[0].Value)
	p.done.Text = "The setting " + e.name + " of " + e.resource.String() + " is now " + newText + "."
	return p
}

// oldAndDefaultTexts describes the setting's present value, and the value that would apply after its removal.
func (e settingEdit) oldAndDefaultTexts() (oldText, defaultText string) {
	if e.isForAllBrokers() {
		const unset = "What the file of each broker says"
		return cmp.Or(e.present.Text(e.name), unset), unset
	}
	s := newSetting(e.resource, e.present[e.name])
	return withHint(e.name, s.Value), "The default: " + s.Default
}

// execute makes the change, unless its effects now go beyond those that the preview has shown.
func (e settingEdit) execute(r *request, previewed settingEffects) error {
	effects, err := e.findEffects(r)
	if err != nil {
		return err
	}
	if err := effects.checkWithin(previewed); err != nil {
		return err
	}
	if effects.queuePlan != nil { // the setting is one of a group or a queue
		ignoreProgress := func(string) {}
		err := effects.queuePlan.Execute(r.Context(), r.client, ignoreProgress)
		return queueFailure(err)
	}
	return e.resource.Alter(r.Context(), r.brokerFor(e.resource), e.set, e.remove)
}

// queueFailure turns the error of a change of a queue's settings into a problem with the right HTTP status. err may be nil.
func queueFailure(err error) error {
	switch {
	case errors.Is(err, admin.ErrPauseUnconfirmed):
		return problem{status: http.StatusBadGateway, text: "The brokers are late: " + err.Error()}
	case errors.Is(err, kerr.InvalidConfig) || errors.Is(err, admin.ErrNoJobSettings):
		return problem{status: http.StatusConflict, text: "The cluster has refused it: " + err.Error()}
	}
	return err
}

package console

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/a-h/templ"

	"github.com/gracchus-mq/gracchus/admin"
)

// dialog is the form of an action. Without fields, the action begins with its preview.
type dialog struct {
	Title   string
	Lead    string // the introduction below the title
	Notes   []string
	Choices []linkView  // other forms of this action
	Facts   []parameter // names and values that are only shown
	Fields  []field
	// SkipPreviewButton is the title of a button that skips the preview, unless the plan has a warning or must be confirmed by typing a name.
	// Without this button, the form always leads to the preview.
	SkipPreviewButton string
	// Reset is the title of an optional button that returns a setting to its default. The button sends the field "reset" with the form.
	Reset string
	Back  linkView
	// state has the facts that the user relies on, such as the id of a topic. The action stops if they change between two steps.
	state   string
	subject []any // keys and values that name the action's subject in the log
	// plan reads the fields, and returns the preview. It changes nothing.
	plan func() (*plan, error)
}

// fill puts the user's input into the fields. No password goes back to the browser.
func (d *dialog) fill(input url.Values) {
	for i, f := range d.Fields {
		if f.Type != "password" {
			d.Fields[i].Value = input.Get(f.Name)
			d.Fields[i].SentValues = input[f.Name]
		}
	}
}

// skipsPreview reports whether the form has a button that makes the change at once.
func (d *dialog) skipsPreview() bool { return d.SkipPreviewButton != "" }

// input returns what fill has put into the fields.
func (d *dialog) input() url.Values {
	input := url.Values{}
	for _, f := range d.Fields {
		input[f.Name] = f.SentValues
	}
	return input
}

// encoding returns how the browser sends the form. A form with a text area uses multipart, because the usual encoding can make a
// long text three times as large.
func (d *dialog) encoding() string {
	if slices.ContainsFunc(d.Fields, func(f field) bool { return f.Rows > 0 }) {
		return "multipart/form-data"
	}
	return "application/x-www-form-urlencoded"
}

// field is a field of a dialog.
type field struct {
	Name, Label, Help string
	Type              string            // the type of the input element; "" is a text, or a select if there are Options
	Options           []string          // the values of a select, or of checkboxes
	Titles            map[string]string // the titles of the options that do not show their value
	Suggestions       []string          // are offered for a text
	Rows              int               // if it is above 0, the field is a text area, which [request.textArea] reads
	Example           string            // is shown while the field is empty
	Value             string
	SentValues        []string // all values that the form has sent, for a field of any type; only checkboxes can have several
}

// plan is the preview of a change. The console keeps it in memory, instead of putting the input into hidden fields of the page.
// So the user confirms exactly what the page has shown, and no password goes back to the browser.
type plan struct {
	Text       string
	Sheet      sheet // a table; optional
	Warnings   []string
	NameToType string          // the name that the user must type to confirm; "" unless the change is destructive
	Button     string          // the title of the button that confirms; "" if there is nothing to confirm
	Danger     bool            // the change cannot be undone, although it asks for no name
	Fields     []field         // further inputs on the preview; the browser sends them with the confirmation
	Filter     templ.Component // a form that leads to other previews; optional
	// Question is what the user must decide before there is something to confirm. Answers has a link for each choice.
	Question string
	Answers  []linkView
	done     outcome // the page after the change; if it has no links, it gets p.back
	details  []any   // keys and values for the log
	// do makes the change. It must use only its parameter r, because the preview's request has ended. It is allowed to set
	// p.done and to add to p.details.
	do func(r *request) error

	// These are copied from the dialog.
	address     string
	stateDigest string // the digest of dialog.state at the time of the preview
	back        linkView
	section     section    // the entry of the navigation that the page belongs to
	input       url.Values // fills the form again after a failure; nil if the form starts afresh
}

func (p *plan) canBeConfirmed() bool { return p.Button != "" }

// execute makes the change, and returns the page that follows. It copies p.details to ch, from which the log line is written.
func (p *plan) execute(r *request, ch *change) (outcome, error) {
	err := p.do(r)
	ch.details = p.details
	done := p.done
	done.section = p.section
	if done.Links == nil {
		done.Links = []linkView{p.back}
	}
	return done, err
}

// confirmByTyping makes the user type a name to confirm the change.
func (p *plan) confirmByTyping(name string) { p.NameToType = typeable(name) }

func (p *plan) warn(format string, values ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, values...))
}

// warnIfAny adds a warning from package admin, unless it is empty.
func (p *plan) warnIfAny(text string) {
	if text != "" {
		p.Warnings = append(p.Warnings, asWarnings([]string{text})...)
	}
}

// asWarnings puts "Warning: " before the texts of package admin, which do not begin like sentences.
func asWarnings(texts []string) (warnings []string) {
	for _, one := range texts {
		warnings = append(warnings, "Warning: "+one)
	}
	return warnings
}

// typeable returns a name as the user must type it. It quotes a name with characters that nobody can see.
func typeable(name string) string {
	if name == "" || admin.CheckVisibleName(name) != nil {
		return strconv.Quote(name)
	}
	return name
}

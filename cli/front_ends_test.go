package cli

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// wish is one change, as each front end takes it.
type wish struct {
	name    string
	given   string // a file for apply with the state before
	command string // words with spaces between them
	file    string
	dialog  string // the address below /actions/
	fields  string // as a query

	// stored is in the export only afterwards, and removed only before. Without both, the wish must be refused.
	stored, removed string
	says            []string // a part of each warning, or of the refusal
}

// outcome is what a front end has made of a wish.
type outcome struct {
	warnings []string
	refusal  string
	export   string
}

// frontEnd has a cluster of its own.
type frontEnd struct {
	name   string
	broker testBroker
	send   func(t *testing.T, to testBroker, w wish) outcome
}

func TestFrontEndsAgree(t *testing.T) {
	if testing.Short() {
		t.Skip("it sends many changes to three brokers")
	}
	synctest.Test(t, func(t *testing.T) {
		frontEnds := []frontEnd{{name: "the command", send: sendCommand}, {name: "apply", send: sendFile}, {name: "the console", send: sendForm}}
		host := useHost(t)
		for i := range frontEnds {
			frontEnds[i].broker = startAroundEmbedded(t, host, []string{"a"}, "metrics.listener.console.actions=true", "authorizer.class.name="+aclAuthorizer,
				"super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true",
				"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")[1]
		}
		for _, w := range wishes {
			simulator.Step(t, w.name, func() {
				first := frontEnds[0].fulfil(t, w)
				for _, f := range frontEnds[1:] {
					got := f.fulfil(t, w)
					if !slices.Equal(got.warnings, first.warnings) {
						t.Errorf("%s warns of\n%q\nand %s of\n%q", frontEnds[0].name, first.warnings, f.name, got.warnings)
					}
					if got.export != first.export {
						t.Errorf("%s leaves\n%s\nand %s leaves\n%s", frontEnds[0].name, first.export, f.name, got.export)
					}
				}
			})
			if t.Failed() {
				break // the clusters differ from now on
			}
		}
	})
}

// fulfil sends a wish, and checks the outcome by itself.
func (f frontEnd) fulfil(t *testing.T, w wish) outcome {
	t.Helper()
	if w.given != "" {
		applyFile(t, w.given, 0, "", "--execute", "-b", f.broker.address)
	}
	export := func() string { return succeedLine(t, "", "apply --export -b "+f.broker.address).out }
	before := export()
	got := f.send(t, f.broker, w)
	got.export = export()
	slices.Sort(got.warnings)

	said := got.warnings
	if w.stored+w.removed == "" {
		said = []string{got.refusal}
		if got.export != before {
			t.Errorf("%s has changed the cluster:\n%s", f.name, got.export)
		}
	} else if got.refusal != "" || !gains(before, got.export, w.stored) && !gains(got.export, before, w.removed) {
		t.Errorf("%s has not made the change: %s\n%s", f.name, got.refusal, got.export)
	}
	if !slices.EqualFunc(said, w.says, strings.Contains) {
		t.Errorf("%s says\n%q\nwant\n%q", f.name, said, w.says)
	}
	return got
}

func gains(before, after, part string) bool {
	return !strings.Contains(before, part) && strings.Contains(after, part)
}

func sendCommand(t *testing.T, to testBroker, w wish) outcome {
	return outcomeOf(run(t, "", append(strings.Fields(w.command), "-b", to.address)...))
}

func sendFile(t *testing.T, to testBroker, w wish) outcome {
	got := outcomeOf(run(t, w.file, "apply", "-", "--execute", "--allow-data-loss", "-b", to.address))
	// This warning is about the file, and not about the change.
	got.warnings = slices.DeleteFunc(got.warnings, func(text string) bool { return strings.HasPrefix(text, "the file does not name ") })
	return got
}

func outcomeOf(r result) (got outcome) {
	for line := range strings.Lines(r.err) {
		if text, isWarning := strings.CutPrefix(line, "warning: "); isWarning {
			got.warnings = append(got.warnings, strings.TrimSpace(text))
		}
	}
	if r.code != 0 {
		got.refusal = r.err
	}
	return got
}

func sendForm(t *testing.T, to testBroker, w wish) (got outcome) {
	fields, err := url.ParseQuery(w.fields)
	if err != nil {
		t.Fatal(err)
	}
	page := consolePage{t: t, origin: to.url}.open("/actions/" + w.dialog)
	if !page.isPreview() {
		page = page.submit(fields)
	}
	if page.isPreview() {
		got.warnings = page.find(pageWarnings)
		page = page.confirm()
	}
	if page.status != http.StatusOK {
		got.refusal = http.StatusText(page.status) + ": " + strings.Join(page.find(pageRefusal), " ")
	}
	return got
}

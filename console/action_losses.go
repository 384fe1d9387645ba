package console

import (
	"cmp"
	"errors"
	"net/http"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// The brokers keep a report on each loss of records, and raise an alert until the operator acknowledges the reports.
const acknowledgeLossesPath = "/actions/acknowledge-losses"

// lossLinks returns the link to the action if there is something to acknowledge.
func lossLinks(problems []diagnose.Problem) []linkView {
	if !slices.ContainsFunc(problems, diagnose.Problem.IsLoss) {
		return nil
	}
	return []linkView{link("Acknowledge the losses", acknowledgeLossesPath)}
}

// acknowledgeLosses returns the dialog that shows the reports about lost records, and removes exactly those.
func acknowledgeLosses(r *request) (*dialog, error) {
	meta, err := r.cluster().metadata(r.Context())
	if err != nil {
		return nil, err
	}
	brokers := admin.BrokerIDs(meta)
	reportsOf := func(r *request) admin.LossReports {
		return admin.LossReports{Client: r.client, Brokers: brokers, Patience: responseTimeout}
	}
	list, err := reportsOf(r).Ask(r.Context(), replicastatus.LossQuery{Limit: maxSheetRows})
	if err != nil {
		return nil, err
	}
	d := &dialog{Title: "Acknowledge the losses", Back: link("Show the problems", problemsSection.Path), state: list.ID}
	d.plan = func() (*plan, error) {
		if list.Total == 0 {
			return &plan{Text: "No loss is reported."}, nil
		}
		reports := counted(list.Total, "report")
		return &plan{
			Text:    "This removes " + reports + ", and ends the alert. It brings back no record. gracchus cluster losses --json can save them.",
			Sheet:   lossSheet(list),
			Button:  "Acknowledge " + reports,
			Danger:  true,
			done:    outcome{Title: "The losses are acknowledged", Text: "You have acknowledged " + reports + "."},
			details: []any{"id", list.ID, "reports", list.Total},
			do: func(r *request) error {
				_, err := reportsOf(r).Ask(r.Context(), replicastatus.LossQuery{Acknowledge: list.ID})
				if errors.Is(err, admin.ErrLossesChanged) {
					return problem{status: http.StatusConflict, text: "Nothing was acknowledged, because the reports have changed. Look again."}
				}
				return err
			},
		}, nil
	}
	return d, nil
}

func lossSheet(list diagnose.LossList) sheet {
	s := newSheet("Topic", "Partition", "Offsets", "Loss", "Cause", "Found", "Remarks")
	for _, l := range list.Losses {
		partition, found := "", ""
		if l.Topic != "" {
			partition = formatCount(l.Partition)
		}
		if !l.Time.IsZero() {
			found = formatTime(l.Time.UnixMilli())
		}
		s.add(l.Topic, partition, l.Offsets(), l.Certainty(), cmp.Or(string(l.Cause), "unknown"), found, l.Remarks())
	}
	s.More = list.Total - len(list.Losses)
	return s
}

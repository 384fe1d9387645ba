package report

import (
	"encoding/json"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// LossesPrefix begins the name of the report on losses. A LossQuery follows. Unlike the other reports, this one is about the
// whole cluster, so any one broker can be asked.
const LossesPrefix = "gracchus.losses."

// MaxLosses is the most reports in one LossList.
const MaxLosses = 20_000

// LossQuery selects losses, and says what to do with them.
type LossQuery struct {
	Topic     string `json:"topic,omitempty"`     // "" selects all
	Partition *int32 `json:"partition,omitempty"` // nil selects all

	// Skip and Limit choose the part of the selection that the response lists.
	Skip  int `json:"skip,omitempty"`
	Limit int `json:"limit,omitempty"`
	// Diagnose asks for LossList.Problems.
	Diagnose bool `json:"diagnose,omitempty"`
	// Acknowledge makes the query a command: it removes the selected reports, if this is still their LossList.ID.
	Acknowledge string `json:"acknowledge,omitempty"`
}

// Selects reports whether the query is about a loss.
func (q LossQuery) Selects(l replicastatus.Loss) bool {
	return (q.Topic == "" || q.Topic == l.Topic) && (q.Partition == nil || *q.Partition == l.Partition)
}

// ConfigName returns the name of the setting that has the report.
func (q LossQuery) ConfigName() string {
	encoded, _ := json.Marshal(q) // no field can fail
	return LossesPrefix + string(encoded)
}

// ParseLossQuery returns the query for the name of a setting. It refuses unknown fields, because a later release may use them to
// acknowledge less.
func ParseLossQuery(configName string) (q LossQuery, err error) {
	decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(configName, LossesPrefix)))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&q)
	return q, err
}

// LossList is the response to a LossQuery. It has only the losses that the user may see.
type LossList struct {
	// Denied says that the user may not acknowledge. An authorization error would be ambiguous, because brokers that do not know
	// this report give it too.
	Denied bool `json:"denied,omitempty"`
	// Changed says that nothing was acknowledged, because the selection has another ID.
	Changed bool   `json:"changed,omitempty"`
	Error   string `json:"error,omitempty"` // why there is no result

	ID       string               `json:"id,omitempty"` // of the whole selection; "" if that is empty
	Total    int                  `json:"total"`        // the number of selected reports
	Losses   []replicastatus.Loss `json:"losses,omitempty"`
	Problems []diagnose.Problem   `json:"problems,omitempty"`
}

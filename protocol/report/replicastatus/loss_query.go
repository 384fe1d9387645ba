package replicastatus

// LossesPrefix begins the name of the report on losses. A LossQuery follows. Unlike the other reports, this one is about the
// whole cluster, so any one broker can be asked.
const LossesPrefix = "gracchus.losses."

// MaxLosses is the most reports in one response.
const MaxLosses = 20_000

// LossQuery selects losses, and says what to do with them. The response is a diagnose.LossList.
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
func (q LossQuery) Selects(l Loss) bool {
	return (q.Topic == "" || q.Topic == l.Topic) && (q.Partition == nil || *q.Partition == l.Partition)
}

// ConfigName returns the name of the setting that has the report.
func (q LossQuery) ConfigName() string { return encodeQuery(LossesPrefix, q) }

// ParseLossQuery is the inverse of [LossQuery.ConfigName].
func ParseLossQuery(name string) (LossQuery, error) { return parseQuery[LossQuery](LossesPrefix, name) }

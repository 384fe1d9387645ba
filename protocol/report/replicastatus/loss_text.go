package replicastatus

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
)

// lossIDBytes is the length of the id of a list, before it is written as hexadecimal digits.
const lossIDBytes = 6

// LossesID returns a short name for exactly these reports in this order, or "" if there are none. An operator acknowledges a list
// by this name, and so cannot acknowledge a report that has arrived since. A time would not do: clocks are often wrong after a power failure.
func LossesID(losses []Loss) string {
	if len(losses) == 0 {
		return ""
	}
	hash := sha256.New()
	encoder := json.NewEncoder(hash)
	for _, l := range losses {
		_ = encoder.Encode(l) // a stored report has been encoded before
	}
	return hex.EncodeToString(hash.Sum(nil)[:lossIDBytes])
}

// IsLossesID reports whether a text has the form of a result of LossesID.
func IsLossesID(text string) bool {
	decoded, err := hex.DecodeString(text)
	return err == nil && len(decoded) == lossIDBytes && text == strings.ToLower(text)
}

// Offsets describes the offsets of the loss for people. It is "" if they are unknown.
func (l Loss) Offsets() string {
	switch {
	case l.To <= l.From:
		return ""
	case l.Kind != LostRecords || l.Merged.Count > 0 || !l.Certain():
		return fmt.Sprintf("within %d to %d", l.From, l.To-1)
	case l.Committed < l.To:
		return fmt.Sprintf("%d to %d, perhaps up to %d", l.From, l.Committed-1, l.To-1)
	}
	return fmt.Sprintf("%d to %d", l.From, l.To-1)
}

// Certainty returns "certain" or "possible".
func (l Loss) Certainty() string {
	if l.Certain() {
		return "certain"
	}
	return "possible"
}

// Remarks describes all that is known besides the partition, the offsets, the time and the cause. It is "" for a single
// loss of records.
func (l Loss) Remarks() string {
	var remarks []string
	switch {
	case l.Kind == LostForwardedRecords:
		remarks = append(remarks, "copies of a relay topic")
	case l.TransactionalID != "":
		remarks = append(remarks, fmt.Sprintf("transaction %q", l.TransactionalID))
	case l.Kind == LostTransactionPart:
		remarks = append(remarks, fmt.Sprintf("transaction of producer %d", l.ProducerID))
	}
	if m := l.Merged; m.Count > 0 {
		remarks = append(remarks, fmt.Sprintf("%d losses since %s, %d certain", m.Count, m.Since.UTC().Format("2006-01-02"), m.Certain))
	}
	if l.Detail != "" {
		remarks = append(remarks, strings.TrimSuffix(l.Detail, "."))
	}
	return strings.Join(remarks, "; ")
}

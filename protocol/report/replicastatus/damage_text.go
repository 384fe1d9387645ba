package replicastatus

import (
	"cmp"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// Offsets describes the damaged offsets for people. It is "" if the damage affects no records.
func (d Damage) Offsets() string {
	if d.To <= d.From {
		return ""
	}
	return fmt.Sprintf("%d to %d", d.From, d.To-1)
}

// Remarks joins the reason and the detail for people. A detail is a clause, or whole sentences.
func (d Damage) Remarks() string {
	first, _ := utf8.DecodeRuneInString(d.Detail)
	switch {
	case d.Detail == "":
		return d.Reason
	case unicode.IsUpper(first):
		return d.Reason + ". " + d.Detail
	}
	return d.Reason + "; " + d.Detail
}

// CompareDamage sorts damage by its partition, and then by its offsets.
func CompareDamage(a, b Damage) int {
	return cmp.Or(
		cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From),
		cmp.Compare(a.File, b.File), a.Found.Compare(b.Found))
}

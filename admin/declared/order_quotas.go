package declared

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// orderQuotas orders the changes so that each client has either its old or its new quota at every moment. The most specific
// entity that matches a client decides its quota. New values are therefore set first, from the most specific entity to the
// least. Removals follow in the opposite order. Brokers apply the changes in this order.
func orderQuotas(changes []QuotaChange) []QuotaChange {
	byPrecedence := slices.SortedStableFunc(slices.Values(changes), func(a, b QuotaChange) int {
		return comparePrecedence(a.Entity, b.Entity)
	})
	isRemoval := func(s SettingChange) bool { return s.After == nil }
	var ordered []QuotaChange
	for _, c := range byPrecedence {
		ordered = append(ordered, QuotaChange{c.Entity, lists.WithoutFunc(c.Settings, isRemoval)})
	}
	for _, c := range slices.Backward(byPrecedence) {
		ordered = append(ordered, QuotaChange{c.Entity, lists.Filter(c.Settings, isRemoval)})
	}
	return slices.DeleteFunc(ordered, func(c QuotaChange) bool { return len(c.Settings) == 0 })
}

// comparePrecedence puts the entity first whose quota wins. The user decides, then the client, and then the IP.
func comparePrecedence(a, b admin.QuotaEntity) int {
	for _, kind := range []string{admin.QuotaUser, admin.QuotaClient, admin.QuotaIP} {
		if order := cmp.Compare(rankOfPart(a, kind), rankOfPart(b, kind)); order != 0 {
			return order
		}
	}
	return 0
}

// rankOfPart ranks one part of an entity. A name wins over the default, and the default wins over a missing part.
func rankOfPart(entity admin.QuotaEntity, kind string) int {
	const named, byDefault, missing = 0, 1, 2
	name, has := entity[kind]
	switch {
	case !has:
		return missing
	case name == "":
		return byDefault
	default:
		return named
	}
}

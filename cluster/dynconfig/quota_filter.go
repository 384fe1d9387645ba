package dynconfig

import (
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// QuotaFilter selects entities by their components: user, client id and address. A nil component matches all entities, or, if
// Strict is set, only those that lack this component.
type QuotaFilter struct {
	User, ClientID, IP *QuotaMatch
	Strict             bool
}

// QuotaMatch is a component of a filter. If Any is set, it matches every part. If Default is set, it matches the default part.
// Otherwise it matches the part with this Name.
type QuotaMatch struct {
	Name         string
	Default, Any bool
}

func (f *QuotaFilter) component(kind zkmeta.EntityType) *QuotaMatch {
	switch kind {
	case zkmeta.UserEntities:
		return f.User
	case zkmeta.ClientEntities:
		return f.ClientID
	}
	return f.IP
}

func (f *QuotaFilter) matches(parts []zkmeta.EntityPart) bool {
	for _, kind := range []zkmeta.EntityType{zkmeta.UserEntities, zkmeta.ClientEntities, zkmeta.IPEntities} {
		i := slices.IndexFunc(parts, func(p zkmeta.EntityPart) bool { return p.Type == kind })
		hasPart := i >= 0
		m := f.component(kind)
		if m == nil {
			if f.Strict && hasPart {
				return false
			}
			continue
		}
		if !hasPart {
			return false
		}
		sameName := m.Default == parts[i].Default && m.Name == parts[i].Name
		if !m.Any && !sameName {
			return false
		}
	}
	return true
}

// singleEntity returns the one entity that the filter can match, so that Describe need not list all. ok is false if it can match more.
func (f *QuotaFilter) singleEntity() (entity zkmeta.ConfigEntity, ok bool) {
	var parts []zkmeta.EntityPart
	for _, kind := range []zkmeta.EntityType{zkmeta.UserEntities, zkmeta.ClientEntities, zkmeta.IPEntities} {
		m := f.component(kind)
		if m == nil {
			continue
		}
		if m.Any {
			return entity, false
		}
		parts = append(parts, zkmeta.EntityPart{Type: kind, Name: m.Name, Default: m.Default})
	}
	// Without Strict, a user or a client id alone also matches pairs of both.
	alsoMatchesPairs := len(parts) == 1 && !f.Strict && f.IP == nil
	if len(parts) == 0 || alsoMatchesPairs {
		return entity, false
	}
	return QuotaEntity(parts), true
}

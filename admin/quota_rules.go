package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// CheckQuotaName returns an error unless the entity can have a quota with this name, such as producer_byte_rate.
func (e QuotaEntity) CheckQuotaName(name string) error {
	if !slices.Contains(e.QuotaNames(), name) {
		return fmt.Errorf("%s has no quota %.100q; it takes %s", e, name, strings.Join(e.QuotaNames(), ", "))
	}
	return nil
}

// Warnings returns the usual mistakes in a change of the entity's quotas: removing a quota that the entity cannot have, a name
// that will be taken literally, and 0 for "no limit".
func (e QuotaEntity) Warnings(set []Property, remove []string) (warnings []string) {
	for _, name := range remove {
		if err := e.CheckQuotaName(name); err != nil {
			warnings = append(warnings, err.Error())
		}
	}
	if len(set) == 0 {
		return warnings
	}
	for _, kind := range e.types() {
		name := e[kind]
		meansDefault := strings.HasSuffix(name, "*") || name == "<default>" || name == "(default)"
		looksLikePrincipal := strings.HasPrefix(name, protocol.UserType+":") // ACLs need User:alice, but quotas only alice
		if looksLikePrincipal || meansDefault {
			warnings = append(warnings, fmt.Sprintf("the quota is only for the %s with exactly the name %q; "+
				"write the plain name, or set the default for all",
				strings.TrimSuffix(kind, "-id"), name))
		}
	}
	var zeros []string
	for _, p := range set {
		if value, err := ParseQuota(p.Name, p.Value); err == nil && value == 0 {
			zeros = append(zeros, p.Name)
		}
	}
	if len(zeros) > 0 {
		slices.Sort(zeros)
		warnings = append(warnings, fmt.Sprintf("for %s of %s, 0 does not mean that there is no limit; remove the quota for that",
			strings.Join(zeros, ", "), e))
	}
	return warnings
}

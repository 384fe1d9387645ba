package server

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

func (b *frameBudgets) inUse() int64 { return b.usage("").Used }

// usage returns the usage of a budget.
func (h *harness) usage(name string) budget.Usage {
	all := h.srv.Budgets()
	return all[slices.IndexFunc(all, func(u budget.Usage) bool { return u.Name == name })]
}

package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The types of entities that have quotas, as Kafka's requests name them.
const (
	QuotaUser   = "user"
	QuotaClient = "client-id"
	QuotaIP     = "ip"
)

// QuotaEntity says whom a quota limits: a user, a client, both together, or an IP address. It maps each type to a name,
// as in {QuotaUser: "alice", QuotaClient: "billing"}.
// The name "" is the default, which applies to all without a quota of their own.
type QuotaEntity map[string]string

// String returns a text such as "user alice, client (default)".
func (e QuotaEntity) String() string {
	var parts []string
	for _, kind := range e.types() {
		name := e[kind]
		if name == "" {
			name = "(default)"
		} else if strings.ContainsAny(name, `(,"`) {
			// Without quotes, a user named "(default)" or "a, client b" would look like another entity.
			name = strconv.Quote(name)
		}
		parts = append(parts, strings.TrimSuffix(kind, "-id")+" "+name)
	}
	return strings.Join(parts, ", ")
}

// types returns the types of the entity's parts. The user is the first.
func (e QuotaEntity) types() []string {
	types := slices.Sorted(maps.Keys(e))
	slices.Reverse(types) // in reverse alphabetical order, "user" comes before "client-id"
	return types
}

// QuotaNames returns the names of the quotas that the entity can have.
func (e QuotaEntity) QuotaNames() []string {
	if _, isAddress := e[QuotaIP]; isAddress {
		return []string{"connection_creation_rate"}
	}
	return []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}
}

// Quotas are the quotas of one entity.
type Quotas struct {
	Entity QuotaEntity
	Values map[string]float64
}

// FindQuotas returns the quotas of the entities that match all components, sorted. Without components it returns all.
func FindQuotas(ctx context.Context, cl kmsg.Requestor, components ...kmsg.DescribeClientQuotasRequestComponent) ([]Quotas, error) {
	req := kmsg.DescribeClientQuotasRequest{Components: components}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	var found []Quotas
	for _, entry := range resp.Entries {
		q := Quotas{QuotaEntity{}, map[string]float64{}}
		for _, part := range entry.Entity {
			q.Entity[part.Type] = text.OrEmpty(part.Name)
		}
		for _, v := range entry.Values {
			q.Values[v.Key] = v.Value
		}
		found = append(found, q)
	}
	slices.SortFunc(found, func(a, b Quotas) int { return strings.Compare(a.Entity.String(), b.Entity.String()) })
	return found, explain.Code(resp.ErrorCode, resp.ErrorMessage, "quotas")
}

// ParseQuota reads the value of a quota. A rate of bytes may have a unit.
func ParseQuota(name, value string) (float64, error) {
	n, err := strconv.ParseFloat(value, 64)
	if err != nil && strings.HasSuffix(name, "_byte_rate") {
		rate, ok := text.ParseByteRate(value)
		if !ok {
			return 0, fmt.Errorf("the quota %s takes a number, not %q; it may have a unit, as in 10MB", name, value)
		}
		return float64(rate), nil
	}
	if err != nil {
		return 0, fmt.Errorf("the quota %s takes a number, not %q; only producer_byte_rate and consumer_byte_rate take a unit", name, value)
	}
	if n < 0 || math.IsNaN(n) || math.IsInf(n, 0) {
		return 0, fmt.Errorf("%s=%s %w", name, value, ErrNoLimit)
	}
	return n, nil
}

// ErrNoLimit means that a value is not a valid limit, because it is negative, infinite or NaN. Its text ends a message such as
// "producer_byte_rate=-1 is no limit".
var ErrNoLimit = errors.New("is no limit")

// FormatQuota writes the value of a quota without an exponent.
func FormatQuota(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

// Alter sets and deletes quotas of the entity.
func (e QuotaEntity) Alter(ctx context.Context, cl kmsg.Requestor, set []Property, remove []string) error {
	const validateOnly = false
	return e.alter(ctx, cl, set, remove, validateOnly)
}

// Validate asks the brokers whether they would accept a change.
func (e QuotaEntity) Validate(ctx context.Context, cl kmsg.Requestor, set []Property, remove []string) error {
	const validateOnly = true
	return e.alter(ctx, cl, set, remove, validateOnly)
}

func (e QuotaEntity) alter(ctx context.Context, cl kmsg.Requestor, set []Property, remove []string, validateOnly bool) error {
	var entry kmsg.AlterClientQuotasRequestEntry
	for _, kind := range e.types() {
		part := kmsg.AlterClientQuotasRequestEntryEntity{Type: kind}
		if name := e[kind]; name != "" {
			part.Name = &name
		}
		entry.Entity = append(entry.Entity, part)
	}
	for _, p := range set {
		value, err := ParseQuota(p.Name, p.Value)
		if err != nil {
			return err
		}
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: p.Name, Value: value})
	}
	for _, name := range remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Remove: true})
	}
	req := kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}, ValidateOnly: validateOnly}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return explain.Each(resp.Entries, func(r kmsg.AlterClientQuotasResponseEntry) error {
		return explain.Code(r.ErrorCode, r.ErrorMessage, "%s", e)
	})
}

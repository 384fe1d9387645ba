package differential

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// quotas returns a change of one entity's quotas. entity is like "user=NAME client-id": without a name
// it is the default.
func quotas(entity string, ops ...kmsg.AlterClientQuotasRequestEntryOp) *kmsg.AlterClientQuotasRequest {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	entry.Ops = ops
	for _, part := range strings.Fields(entity) {
		e := kmsg.AlterClientQuotasRequestEntryEntity{}
		var name string
		var named bool
		if e.Type, name, named = strings.Cut(part, "="); named {
			e.Name = &name
		}
		entry.Entity = append(entry.Entity, e)
	}
	req.Entries = append(req.Entries, entry)
	return req
}

func setQuota(name string, value float64) kmsg.AlterClientQuotasRequestEntryOp {
	return kmsg.AlterClientQuotasRequestEntryOp{Key: name, Value: value}
}

func removeQuota(name string) kmsg.AlterClientQuotasRequestEntryOp {
	return kmsg.AlterClientQuotasRequestEntryOp{Key: name, Remove: true}
}

// describeQuotas returns a request with components like "user=NAME", "user" for the default, and
// "user=*" for any.
func describeQuotas(strict bool, components ...string) *kmsg.DescribeClientQuotasRequest {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Strict = strict
	for _, text := range components {
		kind, name, named := strings.Cut(text, "=")
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: kind, MatchType: kmsg.QuotasMatchTypeDefault}
		switch {
		case name == "*":
			c.MatchType = kmsg.QuotasMatchTypeAny
		case named:
			c.MatchType, c.Match = kmsg.QuotasMatchTypeExact, &name
		}
		req.Components = append(req.Components, c)
	}
	return req
}

// described records the quotas of this conversation's entities, sorted. Kafka's order is that of a hash
// table.
func (c *conversation) described(req *kmsg.DescribeClientQuotasRequest) {
	req.SetVersion(1)
	resp, ok := c.quietly(req).(*kmsg.DescribeClientQuotasResponse)
	if !ok {
		c.note(true, "no response")
		return
	}
	var found []string
	for _, e := range resp.Entries {
		text := ""
		for _, part := range e.Entity {
			if part.Name != nil {
				text += fmt.Sprintf("%s=%s ", part.Type, *part.Name)
			}
		}
		if !strings.Contains(text, c.prefix) {
			continue
		}
		var values []string
		for _, v := range e.Values {
			values = append(values, fmt.Sprint(v.Key, "=", v.Value))
		}
		slices.Sort(values)
		found = append(found, strings.ReplaceAll(text, c.prefix, "")+strings.Join(values, " "))
	}
	slices.Sort(found)
	c.note(true, found)
}

func alterClientQuotasCases() []spec {
	const produced, consumed, percent, mutations, connections = "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"
	return []spec{
		{"set and remove", 0, 0, func(c *conversation) {
			u := c.topic("u")
			for _, e := range []string{"user=" + u, "user=" + u + " client-id=" + u, "client-id=" + u + " user=" + u, "user=" + u + " client-id", "user client-id=" + u, "client-id=" + u} {
				c.ask(quotas(e, setQuota(produced, 1024), setQuota(consumed, 1<<40), setQuota(percent, 0.5), setQuota(mutations, 1e7)))
				c.described(describeQuotas(false))
				c.ask(quotas(e, setQuota(produced, 7), removeQuota(consumed), removeQuota("nonsense")))
				c.described(describeQuotas(false))
				c.ask(quotas(e, removeQuota(produced), removeQuota(percent), removeQuota(mutations)))
				c.described(describeQuotas(false))
			}
		}},
		{"bad entities", 0, 0, func(c *conversation) {
			u := c.topic("u")
			for _, e := range []string{"", "user=", "client-id=", "group=" + u, "=x", "user=" + u + " ip=127.0.0.1", "ip=::1", "ip=", "ip=127.0.0.1 client-id"} {
				c.ask(quotas(e, setQuota(produced, 1)))
			}
			c.ask(quotas("user="+u+" user="+c.topic("v"), setQuota(produced, 1)))
			c.described(describeQuotas(false))
			c.ask(quotas("user="+c.topic("v"), removeQuota(produced)))
		}},
		{"bad values", 0, 0, func(c *conversation) {
			u := "user=" + c.topic("u")
			for _, q := range []kmsg.AlterClientQuotasRequestEntryOp{
				setQuota(produced, 1.5), setQuota(produced, -1), setQuota(produced, 1e30), setQuota("nonsense", 1), setQuota("", 1), setQuota(connections, 1), setQuota(percent, -5),
			} {
				c.ask(quotas(u, q))
				c.described(describeQuotas(false))
			}
			c.ask(quotas("ip=127.0.0.77", setQuota(produced, 1)))
			c.ask(quotas("ip=127.0.0.77", setQuota(connections, 3e9)))
			c.ask(quotas(u, removeQuota(produced), removeQuota(percent)))
		}},
		{"validate only", 0, 0, func(c *conversation) {
			for _, value := range []float64{1, 1.5} {
				req := quotas("user="+c.topic("u"), setQuota(produced, value))
				req.ValidateOnly = true
				c.ask(req)
			}
			c.described(describeQuotas(false))
		}},
		{"nothing", 0, 0, func(c *conversation) {
			c.ask(kmsg.NewPtrAlterClientQuotasRequest())
			c.ask(quotas("user=" + c.topic("u")))
		}},
	}
}

func describeClientQuotasCases() []spec {
	return []spec{
		{"filters", 0, 0, func(c *conversation) {
			u := c.topic("u")
			all := []string{"user=" + u, "user=" + u + " client-id=" + u, "user=" + u + " client-id", "user client-id=" + u, "client-id=" + u}
			for i, e := range all {
				c.quietly(quotas(e, setQuota("producer_byte_rate", float64(i+1))))
			}
			for _, strict := range []bool{false, true} {
				for _, components := range [][]string{nil, {"user=" + u}, {"user=*"}, {"user"}, {"client-id=" + u}, {"client-id=*"}, {"client-id"},
					{"user=" + u, "client-id=" + u}, {"user=" + u, "client-id=*"}, {"user=" + u, "client-id"}, {"user=*", "client-id=" + u}, {"user", "client-id=" + u}, {"ip=*"}} {
					c.described(describeQuotas(strict, components...))
				}
			}
			c.ask(describeQuotas(true, "user="+u))
			c.ask(describeQuotas(true, "user="+c.topic("nobody")))
			for _, e := range all {
				c.quietly(quotas(e, removeQuota("producer_byte_rate")))
			}
		}},
		{"bad filters", 0, 0, func(c *conversation) {
			for _, components := range [][]string{{"user=a", "user=b"}, {"client-id", "client-id"}, {"ip=*", "ip=*"}, {"=a"}, {"group=a"}, {"user=a", "ip=*"}} {
				c.ask(describeQuotas(false, components...))
			}
		}},
	}
}

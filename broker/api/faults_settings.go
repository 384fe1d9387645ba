package api

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// Clients add, clear and read faults as if they were settings of a broker. They need the same rights as for those.

func isFault(op topics.ConfigOp) bool { return strings.HasPrefix(op.Name, fault.Prefix) }

// changesFaults reports whether the change is about faults, which no configuration stores.
func (c *resourceChange) changesFaults() bool {
	return c.kind == kmsg.ConfigResourceTypeBroker && slices.ContainsFunc(c.ops, isFault)
}

func (h *configHandlers) alterFaults(ctx context.Context, r *server.Request, c *resourceChange, validateOnly bool) error {
	if h.faults == nil {
		return apierror.New(kerr.PolicyViolation, "This broker allows no faults. Start it with %s=true.", fault.EnableSetting)
	}
	op := c.ops[0]
	isSet := op.Op == kmsg.IncrementalAlterConfigOpSet
	isDelete := op.Op == kmsg.IncrementalAlterConfigOpDelete
	isOneOperation := len(c.ops) == 1 && !c.replaces && (isSet || isDelete)
	if !isOneOperation || c.name == "" || validateOnly {
		return invalidRequest("A fault is not a setting. Use gracchus fault.")
	}
	id := strings.TrimPrefix(op.Name, fault.Prefix)
	user := r.Principal.String()
	switch {
	case isDelete:
		return h.faults.Clear(ctx, id, user)
	case op.Name != fault.CrashName:
		return h.addFault(ctx, id, *op.Value, user) // checkOps has refused a Set without a value
	case h.crash == nil:
		return apierror.New(kerr.PolicyViolation, "This broker runs inside another program, which would crash with it.")
	}
	h.crash(user)
	return nil
}

func (h *configHandlers) addFault(ctx context.Context, id, value, user string) error {
	var f fault.Fault
	decoder := json.NewDecoder(strings.NewReader(value))
	decoder.DisallowUnknownFields() // a later release may select requests by a field that this broker would ignore
	if err := decoder.Decode(&f); err != nil {
		return apierror.New(kerr.InvalidConfig, "The broker cannot read the fault: %v.", err)
	}
	f.ID = id
	f.Hits = 0 // only the broker counts hits
	if err := f.Normalize(); err != nil {
		return apierror.New(kerr.InvalidConfig, "The fault is not accepted: %v.", err)
	}
	return h.faults.Add(ctx, f, user)
}

// faultsReport lists the faults. It reads them from ZooKeeper, so each of them is in effect here when the client gets the report.
func faultsReport(res *describedResource) any {
	if !res.mayGetLargeReport() {
		return nil
	}
	if res.faults == nil {
		return fault.Report{}
	}
	var all []fault.Fault
	var err error
	res.sender.Yield(func() { all, err = res.faults.Read(res.ctx) })
	if err != nil {
		return fault.Report{Allowed: true, Error: err.Error()}
	}
	return fault.Report{Allowed: true, Faults: all}
}

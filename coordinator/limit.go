package coordinator

import (
	"fmt"
	"log/slog"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// limit bounds the memory and the number of waiting requests of all keys together. At the limit, the coordinator refuses requests
// that would make a state grow. Two things may exceed the limit: requests that are already being handled, and states that are
// loaded from the log, which must be served in any case. Safe for concurrent use.
type limit struct {
	property string // the name of the setting for the limit of bytes
	keys     string // the keys' name in log lines, such as "transactional ids"
	bytes    budget.Memory
	requests budget.Counter
	logger   *slog.Logger
	refusals loglimit.Limit // limits the log lines about refused requests
}

// Budgets returns the usage of two budgets: the memory of all keys, under the given name, and the
// slots that limit how many partitions are loaded at a time.
func (r *Runtime[M, A]) Budgets(memoryName string) []budget.Usage {
	return []budget.Usage{r.limit.bytes.Usage(memoryName), r.loadSlots.Usage("coordinator_loads")}
}

// room returns by how much the states may grow. It is negative if they exceed the limit.
func (l *limit) room() Usage {
	return Usage{Bytes: int(l.bytes.Left()), Requests: int(l.requests.Left())}
}

// charge counts the change of one state's usage.
func (l *limit) charge(before, now Usage) {
	if now.Bytes != before.Bytes {
		l.bytes.Add(int64(now.Bytes - before.Bytes))
	}
	if now.Requests != before.Requests {
		l.requests.Add(int64(now.Requests - before.Requests))
	}
}

// refused counts and logs that a request was refused. It does not log the key, because clients may
// choose very long ones.
func (l *limit) refused() {
	l.bytes.CountRefusal()
	if l.refusals.Allow() {
		message := fmt.Sprintf("refused a request because the %s use all the memory that is allowed for them", l.keys)
		l.logger.Warn(message, "bytes", l.bytes.Used(), l.property, l.bytes.Limit)
	}
}

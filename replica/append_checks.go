package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// AppendCheck decides whether a client may append a valid batch to a partition. It is called for the batches of all
// topics, so it must return at once for a topic that does not concern it. No lock is held during the call.
type AppendCheck func(p *Partition, cfg *config.Topic, b record.Batch) error

// AddAppendCheck adds a check of clients' appends. Call it before clients are served.
func (r *Replicas) AddAppendCheck(check AppendCheck) {
	r.shared.appendChecks = append(r.shared.appendChecks, check)
}

// checkTopicPolicies runs all checks of a client's batch, and returns the first error.
func (p *Partition) checkTopicPolicies(cfg *config.Topic, b record.Batch, req AppendRequest) error {
	// If a broker could forward a record to a relay topic, the record could circle for ever.
	if req.Writer.isBroker() && cfg.Relay != nil {
		return fmt.Errorf("a relay topic takes no copies from another one: %w", kerr.PolicyViolation)
	}
	for _, check := range p.shared.appendChecks {
		if err := check(p, cfg, b); err != nil {
			return err
		}
	}
	return nil
}

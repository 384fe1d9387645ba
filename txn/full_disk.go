package txn

import "github.com/gracchus-mq/gracchus/protocol/record"

// EndsTransaction reports whether a batch of __transaction_state ends a transaction that has partitions. Only such batches
// are written to a full disk. So producers cannot use up its reserve with new transactions.
func EndsTransaction(b record.Batch) bool {
	for r, err := range b.Records(len(b)) { // the coordinator does not compress
		if err != nil {
			return false
		}
		v, err := parseValue(r.Value)
		if err == nil && (v.state.prepared() && len(v.partitions) > 0 || v.state == CompleteCommit || v.state == CompleteAbort) {
			return true
		}
	}
	return false
}

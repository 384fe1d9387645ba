package sizing

// Clients can make a broker keep state, so each kind of state has its own share of the heap.

// RelayBytes is the memory for the pending records of relay topics, and their ids against duplicates.
func (m Machine) RelayBytes() int64 { return m.HeapBytes / 8 }

var stateBudgets = []Budget{
	{
		Name: "relay", What: "memory for pending records of relay topics, and their ids against duplicates",
		Follows: "an eighth of the heap", Value: Machine.RelayBytes, Setting: "gracchus.relay.memory.bytes",
		WhenFull: "Producers get POLICY_VIOLATION. A batch that has only decisions still passes. No id is forgotten early.",
		Advice:   "Raise gracchus.relay.memory.bytes, give the broker more memory, or spread the relay topics over more brokers.",
	},
}

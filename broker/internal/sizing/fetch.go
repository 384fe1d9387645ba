package sizing

// minFetchBytes is the least memory of each budget for fetches.
const minFetchBytes = 16 << 20

// WaitingFetchBytes is the memory for the partitions of fetches without a session. Clients and followers each have this much.
func (m Machine) WaitingFetchBytes() int64 { return max(m.HeapBytes/16, minFetchBytes) }

// RemoteSearchBytes is the memory for ListOffsets requests that wait for tiered storage.
func (m Machine) RemoteSearchBytes() int64 { return max(m.HeapBytes/48, minFetchBytes) }

var fetchBudgets = []Budget{
	{
		Name: "remote_searches", What: "memory for ListOffsets requests that wait for tiered storage",
		Follows: "a 48th of the heap, at least 16 MiB", Value: Machine.RemoteSearchBytes,
		WhenFull: "The partitions get an error, and the client asks again.",
		Advice:   "Find out why tiered storage is slow, or give the broker more memory.",
	},
}

package sizing

// MetadataCacheBytes is the memory for the encoded topics that Metadata responses about all topics share. A million
// partitions with three replicas take about 46 MB for each listener and format that clients use.
func (h Host) MetadataCacheBytes() int64 { return h.HeapBytes / 8 }

var metadataBudgets = []Budget{
	{
		Name: "metadata_cache", What: "memory for the encoded metadata of all topics",
		Follows: "1/8 of the heap", Value: Host.MetadataCacheBytes,
		WhenFull: "Responses about all topics take more processor time, because the broker encodes parts of them again. None is refused.",
		Advice:   "Give the broker more memory, or let clients ask only for the topics that they use.",
	},
}

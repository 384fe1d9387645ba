package sizing

// controllerPartitionBytes is the memory that a newly elected controller needs for a partition with three replicas. It needs that
// much until it has sent the state of the cluster to all brokers. The figure includes the metadata that it keeps as a broker.
const controllerPartitionBytes = 1200

// ControllerPartitions returns how many partitions a cluster may have, so that the broker's heap suffices to be its controller.
// In a larger cluster, the broker lets other brokers go first in the controller election.
func (h Host) ControllerPartitions() int { return int(h.HeapBytes / controllerPartitionBytes) }

var controllerBudgets = []Budget{
	{
		Name: "controller_partitions", What: "partitions of a cluster that the broker can control", Unit: Count,
		Follows: "one for each 1,200 bytes of heap", Value: asInt64(Host.ControllerPartitions), ByUse: true,
		WhenFull: "The broker lets others go first in the election of the controller. If it is elected anyway, it may run out of memory.",
		Advice:   "Give the broker more memory, or make sure that a broker with enough memory is always running.",
	},
}

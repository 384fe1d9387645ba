package diagnose

import (
	"fmt"
)

// This file turns the cause of unhealthy partitions into a Problem. Problem.advice has the same step as Do in a form that code can
// read. That lets "gracchus doctor" correct the text: "Start broker 3" is wrong if another check shows that broker 3 runs but cannot
// be reached.

// partitionCause is why partitions have a problem, and the brokers that are the reason.
type partitionCause struct {
	kind partitionKind
	// brokers is a string of ids, so that a cause can be a map key. %v prints it as "broker 1" or "brokers 2, 3".
	// brokers.either("is", "are") chooses the first text for one broker, and the second for several.
	brokers brokerList
}

type partitionKind int

const (
	notElected             partitionKind = iota // no leader, although a replica could lead
	leaderlessSinceRestore                      // no leader since the cluster was restored from a backup
	leaderDown                                  // no leader, because brokers do not run
	leaderDisk                                  // no leader, because log directories have failed
	leaderRefuses                               // no leader, because brokers have no tiered storage
	tooFewReplicas                              // the topic has fewer replicas than its minimum ISR
	belowMinimum                                // fewer replicas are in sync than the minimum ISR
	replicaDown                                 // not in sync, because a broker does not run
	replicaDisk                                 // not in sync, because a log directory has failed
	replicaRefused                              // not in sync, because the broker has no tiered storage
	replicaBehind                               // not in sync, although the broker runs
)

// describe returns the problem of n partitions with this cause. The last case, after the switch, is replicaBehind.
func (c partitionCause) describe(n int) Problem {
	b := c.brokers
	id := string(c.brokers) // "1" instead of "broker 1"; only the kinds that have a single broker use it
	switch c.kind {
	case notElected, leaderlessSinceRestore, leaderDown, leaderDisk, leaderRefuses:
		return c.describeOffline(n)
	case replicaRefused:
		return Problem{
			Level: Warning,
			Check: CheckUnderReplicated,
			What: fmt.Sprintf("Broker %s has no tiered storage, so %s one replica less.",
				id, number(n, "tiered partition has", "tiered partitions have")),
			Do: addTiering(b),
		}
	case tooFewReplicas:
		return Problem{
			Level: Warning,
			Check: CheckUnderMinISR,
			What: fmt.Sprintf("%s fewer replicas than min.insync.replicas. Producers with acks=all get no error, "+
				"but their records have fewer copies than the setting asks for.", number(n, "partition has", "partitions have")),
			Do: "Lower min.insync.replicas of the topic, or add replicas with gracchus topic alter TOPIC --replication-factor N.",
		}
	case belowMinimum:
		return Problem{
			Level: Failure,
			Check: CheckUnderMinISR,
			What: fmt.Sprintf("%s fewer in-sync replicas than min.insync.replicas, so producers with acks=all get errors. "+
				"The replicas of %v are missing.", number(n, "partition has", "partitions have"), b),
			Do: fmt.Sprintf("Bring %v back into sync: the other problems here say why %s not.", b, b.either("it is", "they are")),
		}
	case replicaDown:
		return Problem{
			Level:  Warning,
			Check:  CheckUnderReplicated,
			What:   fmt.Sprintf("Broker %s does not run, so %s one replica less.", id, number(n, "partition has", "partitions have")),
			Do:     fmt.Sprintf("Start broker %s, or move its partitions with gracchus cluster decommission %s if it is lost.", id, id),
			advice: b.advice(startOrMove),
		}
	case replicaDisk:
		return Problem{
			Level: Warning,
			Check: CheckUnderReplicated,
			What: fmt.Sprintf("A log directory of broker %s has failed, so %s one replica less.",
				id, number(n, "partition has", "partitions have")),
			Do: fmt.Sprintf("Repair the disk, then restart broker %s.", id),
		}
	}
	return Problem{
		Level:  Warning,
		Check:  CheckUnderReplicated,
		What:   fmt.Sprintf("Broker %s runs, but its replicas of %s are behind their leaders.", id, number(n, "partition", "partitions")),
		Do:     fmt.Sprintf("Wait if broker %s has started lately; otherwise check its log, its disks and its network.", id),
		advice: b.advice(checkNetwork),
	}
}

// ifDiskIsLost is appended to the advice to start a broker, for a partition whose last in-sync replicas are offline.
const ifDiskIsLost = " Only if its disk is lost, use an empty one: the replicas then compare their logs. " +
	"If that is impossible, run gracchus topic elect --unclean TOPIC."

func (c partitionCause) describeOffline(n int) Problem {
	b := c.brokers
	switch c.kind {
	case notElected:
		return Problem{
			Level: Failure,
			Check: CheckOfflinePartitions,
			What:  number(n, "partition has", "partitions have") + " no leader, although a replica could lead.",
			Do:    "Read the log of the controller, which chooses leaders, and make sure that it reaches ZooKeeper.",
		}
	case leaderlessSinceRestore:
		problem := Problem{
			Level: Failure,
			Check: CheckOfflinePartitions,
			What:  number(n, "partition has", "partitions have") + " had no leader since a restore.",
			Do:    "Run gracchus restore --pending to see what they wait for.",
		}
		if b != "" { // some replicas do not run
			problem.Do = fmt.Sprintf("Start %v, because the replica with the most records must lead; "+
				"if that is impossible, run gracchus topic elect --unclean TOPIC.", b)
		}
		return problem
	case leaderDown:
		return Problem{
			Level: Failure,
			Check: CheckOfflinePartitions,
			What: fmt.Sprintf("%s no leader, because only %v %s in sync and %s not run.",
				number(n, "partition has", "partitions have"), b, b.either("is", "are"), b.either("does", "do")),
			Do:     b.either(fmt.Sprintf("Start %v.", b), fmt.Sprintf("Start one of the %v.", b)) + ifDiskIsLost,
			advice: b.advice(startBroker),
		}
	case leaderDisk:
		return Problem{
			Level: Failure,
			Check: CheckOfflinePartitions,
			What: fmt.Sprintf("%s no leader, because a log directory of %v has failed and no other replica is in sync.",
				number(n, "partition has", "partitions have"), b),
			Do: fmt.Sprintf("Repair the disk, then restart %v.", b) + ifDiskIsLost,
		}
	default: // leaderRefuses
		return Problem{
			Level: Failure,
			Check: CheckOfflinePartitions,
			What: fmt.Sprintf("%s no leader, because only %v %s all records, and %s no tiered storage.",
				number(n, "tiered partition has", "tiered partitions have"), b, b.either("has", "have"), b.either("it has", "they have")),
			Do: addTiering(b),
		}
	}
}

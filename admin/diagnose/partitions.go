package diagnose

import (
	"fmt"
	"iter"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Partition has the state of a partition, as Kafka's Metadata response describes it.
type Partition struct {
	Topic    string
	ID       int32
	Leader   int32 // negative if there is none
	Replicas []int32
	ISR      []int32
	// Offline has the replicas that cannot be used, because their broker does not run, their log
	// directory has failed, or they are in Refused.
	Offline []int32
	Tiered  bool
	// Refused has the replicas of a tiered partition whose broker runs without tiered storage, and therefore refuses them.
	Refused []int32
	// Adding has the replicas that a reassignment adds. It is no problem that they are not in sync yet.
	Adding []int32
	// MinISR is min.insync.replicas of the topic, 0 if unknown.
	MinISR int
	// OwnMinISR says that MinISR is set for the topic itself, and not inherited from the brokers.
	OwnMinISR bool
	// Wait is nil unless the partition waits for replicas: its leader may have lost records, and must first compare its log with
	// theirs. The partition then serves nobody, even if it has a Leader.
	Wait *replicastatus.Wait
}

func (p *Partition) name() string { return fmt.Sprintf("%s-%d", p.Topic, p.ID) }

// Partitions finds partitions that wait for replicas, have no leader, have fewer in-sync replicas than min.insync.replicas, or
// have replicas that are not in sync. running has the ids of the brokers that run. Partitions with the same cause are one
// problem.
func Partitions(running []int32, partitions iter.Seq[Partition]) []Problem {
	var found partitionFindings
	var waits []replicastatus.Wait
	runs := map[int32]bool{}
	for _, id := range running {
		runs[id] = true
	}
	for p := range partitions {
		found.hasTieredPartition = found.hasTieredPartition || p.Tiered
		switch {
		case p.Wait != nil:
			waits = append(waits, *p.Wait)
		case p.Leader < 0:
			kind, brokers := whyOffline(&p, runs)
			found.add(&p, kind, brokers)
		default:
			found.checkReplicas(&p, runs)
		}
	}
	problems := found.byCause.problems(found.problemOf)
	problems = append(problems, Waits(waits)...)
	Sort(problems)
	return problems
}

// partitionFindings groups partitions by the cause of their problem. Many stopped brokers could give thousands of causes, one for each
// combination. sets limits that: beyond a maximum, it gives all further combinations the shared key otherSets.
type partitionFindings struct {
	byCause            causes[partitionCause]
	sets               brokerSets[partitionKind]
	hasTieredPartition bool
}

// add counts a partition under its cause.
func (f *partitionFindings) add(p *Partition, kind partitionKind, brokers []int32) {
	key := f.sets.add(kind, brokers)
	f.byCause.add(partitionCause{kind, key}, p.name)
}

// problemOf returns the problem of n partitions that add has counted under one cause.
func (f *partitionFindings) problemOf(c partitionCause, n int) Problem {
	isSharedCause := c.brokers == otherSets
	if isSharedCause {
		c.brokers = f.sets.brokersOf(c.kind, otherSets) // the brokers of all combinations that share it
	}
	problem := c.describe(n)
	// The usual advice is to start any one of the brokers. That is not enough if they come from several combinations.
	if c.kind == leaderDown && isSharedCause {
		problem.Do = fmt.Sprintf("Start the %v.", c.brokers) + ifDiskIsLost
	}
	if f.hasTieredPartition && (c.kind == leaderDown || c.kind == replicaDown) {
		problem.Do += " The cluster has tiered topics, so a broker starts only with the settings for tiered storage."
	}
	return problem
}

// checkReplicas adds what is wrong with the replicas of a partition that has a leader. runs has the brokers that run.
func (f *partitionFindings) checkReplicas(p *Partition, runs map[int32]bool) {
	missing := lists.Without(p.Replicas, p.ISR)
	if len(p.Replicas) < p.MinISR {
		f.add(p, tooFewReplicas, nil)
	}
	// A broker lowers min.insync.replicas to the number of replicas, if there are fewer.
	if len(p.ISR) < min(p.MinISR, len(p.Replicas)) {
		f.add(p, belowMinimum, missing)
	}
	for _, r := range missing {
		switch {
		case slices.Contains(p.Adding, r): // a reassignment is adding it
		case !runs[r]:
			f.add(p, replicaDown, []int32{r})
		case slices.Contains(p.Refused, r):
			f.add(p, replicaRefused, []int32{r})
		case slices.Contains(p.Offline, r):
			f.add(p, replicaDisk, []int32{r})
		default:
			f.add(p, replicaBehind, []int32{r})
		}
	}
}

// whyOffline returns why a partition has no leader, and the brokers that are the reason. Only an in-sync replica may lead.
func whyOffline(p *Partition, runs map[int32]bool) (partitionKind, []int32) {
	if replicastatus.IsRestored(p.ISR) { // after a restore from a backup, the partition waits for its replicas that do not run
		return leaderlessSinceRestore, slices.DeleteFunc(slices.Clone(p.Replicas), func(r int32) bool { return runs[r] })
	}
	var down, refused, failed []int32
	for _, r := range p.ISR {
		switch {
		case !runs[r]:
			down = append(down, r)
		case slices.Contains(p.Refused, r):
			refused = append(refused, r)
		case slices.Contains(p.Offline, r):
			failed = append(failed, r)
		default:
			return notElected, nil
		}
	}
	switch {
	case len(down) > 0:
		return leaderDown, down
	case len(refused) > 0:
		return leaderRefuses, refused
	case len(failed) > 0:
		return leaderDisk, failed
	}
	return notElected, nil
}

package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// TieredTopics finds what keeps leaders from uploading, reading and deleting remote segments.
func TieredTopics(topics []TieredTopic, now time.Time) []Problem {
	problems := append(tierFailures(topics, now), lateUploads(topics, now)...)
	Sort(problems)
	return problems
}

// A leader reports each failure of tiered storage as an operation, such as an upload, and a cause. The next two tables have the
// words for both.

// tierCause describes a cause of package tierstatus. The field why completes "because ...", and the field do is the advice.
type tierCause struct {
	check   Check
	why, do string
}

var tierCauses = map[string]tierCause{
	tierstatus.Unavailable: {CheckTieredStoreUnavailable, "the remote store is not available",
		"Follow the advice in the error if it has any. Otherwise check that the store runs, that the bucket or folder exists, " +
			"and that the brokers reach it; they try again by themselves."},
	tierstatus.Denied: {CheckTieredStoreDenied, "the remote store refuses access",
		"Give the brokers valid credentials that may read, write, list and delete in the store; " +
			"keys in the environment or in server.properties need a restart."},
	tierstatus.Missing: {CheckTieredObjectMissing, "an object is missing",
		"Check that all brokers use the same store and that no lifecycle rule deletes objects; " +
			"then put the object back, or give up its records and all older ones with gracchus topic trim --to-offset."},
	tierstatus.Damaged: {CheckTieredObjectDamaged, "an object is damaged or cannot be decrypted",
		"Put back an intact version of the object, or the key pair that encrypted it; " +
			"otherwise give up its records and all older ones with gracchus topic trim --to-offset."},
	tierstatus.Metadata: {CheckTieredMetadata, "topic " + remoteconfig.MetadataTopicName + " is not available",
		"Make sure that this topic exists and that its partitions have leaders and enough in-sync replicas; " +
			"with ACLs, the brokers' user must be allowed to use it. " +
			"If a full disk has used up its reserve, free a megabyte on it."},
	tierstatus.Disk: {CheckTieredDisk, "the local log cannot be read",
		"Check that the leader's disk works and has room, and verify the segment with gracchus log dump."},
}

// tierOperation describes an operation of package tierstatus, and the effect of its failure. action completes "cannot ...".
type tierOperation struct {
	level          Level
	action, effect string
}

var tierOperations = map[string]tierOperation{
	tierstatus.Load: {Failure, "load the list of remote segments", "Nothing is copied, and consumers of remote records wait."},
	// A leader without a local log looks for the end of the remote records, in order to continue the log from there.
	tierstatus.Continue: {Failure, "continue the lost logs", "Producers and consumers wait."},
	tierstatus.Upload:   {Warning, "copy segments", "They stay on the disks, which fill up."},
	tierstatus.Read:     {Failure, "read remote segments", "Consumers of these records wait."},
	tierstatus.Delete:   {Warning, "delete remote segments", "The store keeps them beyond their retention."},
}

// tierFailures returns one problem for each operation and cause, with the error that has lasted longest.
func tierFailures(topics []TieredTopic, now time.Time) []Problem {
	type kind struct{ operation, cause string }
	var found causes[kind]
	oldest, leaders := map[kind]tierstatus.Failure{}, map[kind][]int32{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, f := range p.Failures {
				k := kind{f.Operation, f.Cause}
				found.add(k, t.partitionNamer(p))
				if first, seen := oldest[k]; !seen || f.SinceMS < first.SinceMS {
					oldest[k] = f
				}
				if !slices.Contains(leaders[k], p.Leader) {
					leaders[k] = append(leaders[k], p.Leader)
				}
			}
		}
	}
	return found.problems(func(k kind, n int) Problem {
		// A later release may report other operations and causes.
		op := cmp.Or(tierOperations[k.operation], tierOperation{
			level:  Warning,
			action: k.operation + " remote segments",
			effect: "The brokers try again.",
		})
		cause := cmp.Or(tierCauses[k.cause], tierCause{check: CheckTieredFailure, why: "of an error", do: "Read the logs of these brokers."})
		// The usual advice for these two causes is to trim the topic. A leader that has lost its local log needs other advice.
		if k.operation == tierstatus.Continue && (k.cause == tierstatus.Missing || k.cause == tierstatus.Damaged) {
			cause.do = "Check the store's location and the key pairs, and put the objects back; " +
				"otherwise restore the rest to a new cluster with gracchus restore --from-bucket --partial."
		}
		f := oldest[k]
		brokers := listOf(leaders[k])
		lasted := max(now.Sub(time.UnixMilli(f.SinceMS)).Round(time.Second), time.Second)
		return Problem{
			Level: op.level,
			Check: cause.check,
			Do:    cause.do,
			What: fmt.Sprintf("%s cannot %s of %s, because %s. %s The error began %s ago: %s.",
				brokers.subject(), op.action, number(n, "partition", "partitions"), cause.why, op.effect, text.Duration(lasted, " "),
				strings.TrimSuffix(f.Error, ".")),
		}
	})
}

// lateUploads finds segments that have waited long for their upload, although no upload fails.
func lateUploads(topics []TieredTopic, now time.Time) []Problem {
	// p.Unstable means that the oldest waiting segment cannot be uploaded yet, because it has an open transaction or
	// unreplicated records. Such partitions get a problem of their own, so p.Unstable is the key of these three variables.
	var found causes[bool]
	longest, bytes := map[bool]time.Duration{}, map[bool]int64{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			fails := slices.ContainsFunc(p.Failures, func(f tierstatus.Failure) bool {
				return f.Operation == tierstatus.Upload || f.Operation == tierstatus.Load
			})
			if waited := p.waited(now); waited >= leastBehind && !fails {
				found.add(p.Unstable, t.partitionNamer(p))
				longest[p.Unstable] = max(longest[p.Unstable], waited)
				bytes[p.Unstable] += p.BehindBytes
			}
		}
	}
	return found.problems(func(unstable bool, n int) Problem {
		what := fmt.Sprintf("The remote copies of %s are %s and up to %s behind", number(n, "partition", "partitions"),
			text.Bytes(bytes[unstable], text.ThreeDigits), text.Duration(longest[unstable].Truncate(time.Minute), " "))
		if unstable {
			return Problem{
				Level: Warning,
				Check: CheckTieredHeld,
				What:  what + ", because a transaction is open or the high watermark does not advance.",
				Do:    "Find the transaction with gracchus txn list, and end it; if there is none, bring the replicas back into sync.",
			}
		}
		return Problem{
			Level: Warning,
			Check: CheckTieredBehind,
			What:  what + ". These segments stay on the disks meanwhile.",
			Do: "Wait if tiering was switched on lately; otherwise check the network to the store, " +
				"and raise remote.log.manager.copy.max.bytes.per.second or remote.log.manager.copier.thread.pool.size.",
		}
	})
}

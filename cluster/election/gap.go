package election

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A leader that may lack committed records must not give their offsets to new records. Consumers that have read the old ones
// would skip the new ones. So it first appends a gap. This file finds its size. The leader narrows a guess down before it appends the gap.

const (
	// offsetsPerMissedEpoch is the guess if no replica knows how far the partition had come. It applies to each leader epoch
	// since the leader's last record, because each of those leaders may have appended such a gap too.
	offsetsPerMissedEpoch = record.GuessedGapOffsets
	// minOffsetsPerEpoch is the least to which Gap.Narrow lowers that guess. It allows for a burst in a quiet partition.
	minOffsetsPerEpoch = 100_000
	// trafficMargin is by how many times the lost offsets may exceed the estimate.
	trafficMargin = 4
	// maxMissedEpochs bounds that guess. Mirrors and restores raise an epoch by far more than elections do.
	maxMissedEpochs = 20
	// maxEarlierUnclean bounds how many earlier unclean elections the guess allows for. Each one doubles it.
	maxEarlierUnclean = 3
	// maxLostOffsets is how far beyond the leader's log a limit or a high watermark can be. A higher one is damaged, and counts as
	// unknown. The other half of a gap leaves room for a guess.
	maxLostOffsets = record.MaxGapOffsets / 2
)

// Gap is the range of offsets that a leader must skip. Its zero value means that there is none.
type Gap struct {
	From, To int64
	// Committed is the highest high watermark that a replica knows, and at least From.
	Committed int64
	Cause     replicastatus.Cause
	// IsGuess means that no replica knows how far the partition had come, so To lies far beyond Committed.
	IsGuess bool

	guesses   int64 // how many times a guess has offsetsPerMissedEpoch
	handedOut int64 // the least value of To
}

// UnknownTraffic is for Gap.Narrow.
const UnknownTraffic = -1

// Narrow lowers a guess. traffic is an estimate of the offsets that the partition has got after From, or UnknownTraffic. bound is the
// highest of the replicas' replicastatus.OffsetBounds, or replicastatus.NoLimit.
func (g Gap) Narrow(traffic float64, bound int64) Gap {
	lost := max(traffic, float64(g.Committed-g.From))
	// A power failure takes only recent records, so a log of which nothing is left was young.
	if traffic != UnknownTraffic || lost > 0 || g.Cause == replicastatus.PowerFailure {
		perEpoch := min(max(trafficMargin*lost, minOffsetsPerEpoch), offsetsPerMissedEpoch)
		g.To = g.Committed + g.guesses*int64(perEpoch)
	}
	// A bound is stored with a delay, so it may lack the gaps of earlier leaders.
	if isCurrent := bound/2 >= g.Committed; isCurrent && bound < g.To {
		g.To = min(g.To, bound+g.guesses*minOffsetsPerEpoch)
	}
	g.To = max(g.To, g.handedOut)
	return g
}

// Exists reports whether the gap has any offset.
func (g Gap) Exists() bool { return g.To > g.From }

// FindGap returns the gap that a replica must append before it leads. p.Logs must have its log.
func FindGap(p Partition, leader int32) Gap {
	if p.State.Recovering {
		p = p.withRecovery(leader)
	}
	end := p.Logs[leader].End
	p.Logs = withoutDamagedNumbers(p.Logs, end.Offset)
	handedOut := p.handedOutEnd(leader)                               // the end of the offsets that a set-back log has given to new records, or 0
	if handedOut > 0 && slices.ContainsFunc(p.Replicas, p.isIntact) { // no committed record is lost
		return Gap{From: end.Offset, To: handedOut, Committed: end.Offset, Cause: replicastatus.ShortLog}
	}
	committed := max(end.Offset, p.highestCommitted())
	limit, isKnown := p.offsetLimit(committed > end.Offset, committed)
	var guesses int64
	if !isKnown {
		guesses = p.countGuesses(end.Epoch)
		limit = committed + guesses*offsetsPerMissedEpoch
	}
	limit = max(limit, handedOut)
	if limit <= end.Offset {
		return Gap{}
	}
	return Gap{
		From: end.Offset, To: limit, Committed: committed, Cause: p.causeOfLoss(), IsGuess: !isKnown, guesses: guesses, handedOut: handedOut,
	}
}

// withoutDamagedNumbers forgets the limits and high watermarks that lie implausibly far beyond end.
func withoutDamagedNumbers(logs map[int32]logend.Log, end int64) map[int32]logend.Log {
	isTooFar := func(offset int64) bool { return offset > end && offset-end > maxLostOffsets }
	logs = maps.Clone(logs)
	for id, log := range logs {
		if isTooFar(log.Committed) {
			log.Committed = 0
			log.Limit = replicastatus.NoLimit
		}
		if isTooFar(log.Limit) {
			log.Limit = replicastatus.NoLimit
		}
		logs[id] = log
	}
	return logs
}

// countGuesses returns the size of a gap that no limit bounds, in units of offsetsPerMissedEpoch. lastEpoch is that of the leader's last
// record.
func (p *Partition) countGuesses(lastEpoch int32) int64 {
	if len(p.Replicas) == 1 && p.causeOfLoss() == replicastatus.PowerFailure { // it has synced its own gaps, and there are no others
		return 1
	}
	missedEpochs := min(max(p.State.LeaderEpoch-lastEpoch, 1), maxMissedEpochs)
	// The leaders of earlier unclean elections may have missed more epochs than this one. So add the sum of their greatest guesses.
	earlier := min(max(p.State.EarlierUnclean, 0), maxEarlierUnclean)
	ofEarlierLeaders := int64(1<<earlier-1) * maxMissedEpochs
	return int64(missedEpochs) + ofEarlierLeaders
}

func (p *Partition) highestCommitted() (committed int64) {
	for _, log := range p.Logs {
		committed = max(committed, log.Committed)
	}
	return committed
}

// offsetLimit returns an offset above all lost ones, or 0 if none is lost. The limit of any trusted replica would be enough. But the
// highest limit also covers what only the last leader has acknowledged, with acks=1.
func (p *Partition) offsetLimit(lossIsProven bool, committed int64) (limit int64, isKnown bool) {
	for id, log := range p.Logs {
		isDisproved := lossIsProven && max(log.Limit, log.End.Offset) < committed
		if !p.isTrusted(id) || log.Limit == replicastatus.NoLimit || isDisproved {
			continue
		}
		isKnown = true
		if log.Limit > log.End.Offset { // otherwise this log has all that it has acknowledged
			limit = max(limit, log.Limit)
		}
	}
	if lossIsProven {
		limit = max(limit, committed)
	}
	return limit, isKnown
}

func (p *Partition) causeOfLoss() replicastatus.Cause {
	if !slices.ContainsFunc(lists.Filter(p.Replicas, p.hasResponded), p.hadAllCommitted) {
		return replicastatus.UncleanElection
	}
	strongest := replicastatus.NoDoubt
	for _, log := range p.Logs {
		if log.AfterReboot {
			return replicastatus.PowerFailure
		}
		strongest = max(strongest, log.Doubt)
	}
	switch strongest {
	case replicastatus.NoDoubt: // only the controller has seen the logs in doubt
		return replicastatus.UncleanElection
	case replicastatus.Missing:
		return replicastatus.MissingLog
	}
	return replicastatus.ShortLog
}

// KnowsGap reports whether a replica would find its gap by itself, once it is elected. A replica that has not had all committed records
// would not, because its own limit says nothing about them. Nor would one that must skip the offsets that a set-back log has handed
// out.
func KnowsGap(p Partition, id int32) bool { return p.isTrusted(id) && p.handedOutEnd(id) == 0 }

// After returns what is left of the gap if the log turns out to end at this offset.
func (g Gap) After(end int64) Gap {
	committed := max(g.Committed, end)
	if g.IsGuess {
		g.To += committed - g.Committed
	}
	g.From = end
	g.Committed = committed
	return g
}

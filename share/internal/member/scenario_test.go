package member

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// TestScenarios replays testdata. "member" begins with a new member on broker 2 of a cluster; with "single-broker" the
// cluster has no other broker. Locks last 30 s. "run" applies the lines of its input. It prints each decision, and each new
// state of the claim in brackets. The lines are:
//
//	need extra | first | none   what the share-partition "jobs" needs from now on
//	fetch NAME [last]           one attempt of the fetch NAME; with "last", a normal record is in its last delivery
//	ack                         the member acknowledges all its records
//	expire                      its locks expire
//	wait DURATION
//	repeat free | busy [served] the claim is reviewed and sent, and the other brokers respond
//	late free                   a response arrives for the claim before the present one
//	claim-from BROKER           another broker claims the member
//	claim-ends                  that claim ends
//	attempt begins | ends       another fetch of the member acquires at the same time
//	close                       the session closes
//	stop accept | release       the member stops cleanly, with this acknowledgement of its first record
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var b *broker
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "member" {
				b = &broker{hasPeers: !d.HasArg("single-broker")}
				return ""
			}
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				before, _ := b.member.CurrentClaim()
				result := b.apply(t, strings.Fields(line))
				if after, _ := b.member.CurrentClaim(); after != before {
					result += " [" + stateNames[after] + "]"
				}
				if result != "" {
					fmt.Fprintf(&out, "%s: %s\n", strings.TrimSpace(line), result)
				}
			}
			return out.String()
		})
	})
}

const (
	thisBroker  = 2
	partition   = "jobs"
	firstOffset = 7 // of each delivery
)

var stateNames = map[ClaimState]string{Unclaimed: "unclaimed", Requested: "requested", Granted: "granted", Probed: "probed"}

// broker plays the part of package share: it knows the facts, and carries out the decisions.
type broker struct {
	member         Machine[string, string]
	now            time.Duration
	hasPeers       bool
	need           Need
	held           int
	claimedByOther bool
	closed         bool
}

func (b *broker) needed() Need { return b.need.And(b.member.Eligible(b.now)) }

func (b *broker) facts() Facts {
	return Facts{
		Now:            b.now,
		LockDuration:   30 * time.Second,
		Needed:         b.needed() != Need{},
		HoldsRecords:   b.held > 0,
		HasPeers:       b.hasPeers,
		ClaimedByOther: b.claimedByOther,
		SessionClosed:  b.closed,
	}
}

func (b *broker) apply(t *testing.T, words []string) string {
	has := func(word string) bool { return slices.Contains(words[1:], word) }
	switch words[0] {
	case "need":
		b.need = Need{Extra: has("extra"), Abandoned: has("first")}
	case "fetch":
		return b.fetch(words[1], has("last"))
	case "ack":
		b.held = 0
		b.member.Acknowledged()
	case "expire":
		b.held = 0
	case "wait":
		d, err := time.ParseDuration(words[1])
		if err != nil {
			t.Fatal(err)
		}
		b.now += d
	case "repeat":
		_, id := b.member.CurrentClaim()
		goesOn := b.member.ReviewClaim(id, b.facts())
		if !goesOn {
			return "the claim ends"
		}
		return b.report(id, sharestatus.Claimed{Free: has("free"), Served: has("served")})
	case "late":
		_, id := b.member.CurrentClaim()
		return b.report(id-1, sharestatus.Claimed{Free: has("free")})
	case "claim-from":
		b.claimedByOther = true
		report := b.member.AnswerOtherBroker(int32(words[1][0]-'0'), thisBroker)
		return fmt.Sprintf("free=%t served=%t", report.Free && b.held == 0, report.Served)
	case "claim-ends":
		b.claimedByOther = false
	case "attempt":
		if has("begins") {
			b.member.BeginAttempt()
		} else {
			b.member.EndAttempt()
		}
	case "close":
		b.closed = true
	case "stop":
		return b.stop(has("accept"))
	default:
		t.Fatalf("unknown line %q", words)
	}
	return ""
}

func (b *broker) report(id ClaimID, report sharestatus.Claimed) string {
	resumeFetch := b.member.PeersReported(id, report)
	if resumeFetch {
		return "a waiting fetch tries again"
	}
	return "no change"
}

// fetch follows share's acquireUnlessClaimed. The share-partition always has a normal record.
func (b *broker) fetch(name string, isLastDelivery bool) string {
	plan := b.member.BeginAttempt()
	defer b.member.EndAttempt()
	if plan == ClaimIfNeeded && b.facts().Needed {
		b.member.StartClaim(b.facts())
	}
	switch b.member.Fetch(name, b.facts()) {
	case Wait:
		return "waits"
	case RespondEmpty:
		return "gets an empty response"
	case Deliver:
		return b.deliverExclusive()
	}
	if b.claimedByOther {
		return "waits for the other broker"
	}
	result := "gets a normal record" + b.deliver(Need{}, isLastDelivery)
	if b.needed().Extra { // the attempt has left out that record
		b.member.StartClaim(b.facts())
	}
	return result
}

func (b *broker) deliverExclusive() string {
	need := b.needed()
	result := "gets its first record exclusively"
	if need.Extra {
		result = "gets the extra delivery"
	}
	result += b.deliver(need, false)
	_, id := b.member.CurrentClaim()
	b.member.RecordExclusiveDelivery(id, need, b.now)
	return result
}

func (b *broker) deliver(need Need, isLastDelivery bool) (result string) {
	b.held++
	delivery := queue.Delivery{Range: queue.Range{First: firstOffset, Last: firstOffset}}
	response := Response[string]{Deliveries: []PartitionDelivery[string]{{partition, delivery}}, Need: need}
	if isLastDelivery && !b.hasPeers && b.held == 1 {
		response.SoleRecordIn = partition
	}
	effects := b.member.RecordResponse(response)
	if effects.UnmarkSoleRecord != "" {
		result += "; the earlier record is no longer exclusive"
	}
	if effects.MarkSoleRecord != "" {
		result += "; it counts as exclusive"
	}
	if effects.ClearAbandoned && b.need.Abandoned {
		b.need.Abandoned = false
		result += "; the need for a first record ends"
	}
	return result
}

func (b *broker) stop(accepts bool) string {
	stop := b.member.BeginStop()
	for _, first := range stop.FirstDeliveries() {
		if b.held == 0 {
			stop.UntrackFirstRecord(first.Partition)
		}
	}
	ack := queue.Ack{Range: queue.Range{First: firstOffset, Last: firstOffset}, Types: []byte{queue.Release}}
	if accepts {
		ack.Types[0] = queue.Accept
	}
	stop.Acknowledge(partition, []queue.Ack{ack})
	switch {
	case stop.FailedOffset(partition) == firstOffset:
		return "abandons its first record, and that delivery counts"
	case stop.AbandonsFirstRecord(partition):
		return "abandons its first record, and gives it back"
	}
	return "abandons nothing"
}

func TestClaimPause(t *testing.T) {
	for age, want := range map[time.Duration]time.Duration{0: minClaimPause, 4 * time.Second: time.Second / 2, time.Hour: MaxClaimPause} {
		if got := ClaimPause(age); got != want {
			t.Errorf("a claim of age %v pauses for %v, want %v", age, got, want)
		}
	}
}

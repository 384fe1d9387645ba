package group

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/state"
)

// maxShareMemberID is the number of characters that a member id may have, as in Kafka.
const maxShareMemberID = 36

// ShareStates is the client of the share coordinators. *state.Client implements it.
type ShareStates interface {
	Initialize(key state.Key, stateEpoch int32, startOffset int64, done func(error))
	Replace(key state.Key, stateEpoch int32, startOffset int64, done func(error))
	Delete(key state.Key, done func(error))
	Withdraw(key state.Key) // stops the retries of Initialize, Replace and Delete for the key, so that these calls fail
	ReadSummary(key state.Key, done func(state.Summary, error))
}

// Shares handles the requests about the share groups of a Coordinator. Safe for concurrent use.
//
// Each request can fail with kerr.CoordinatorNotAvailable, CoordinatorLoadInProgress or
// NotCoordinator. For a group of another type the error wraps kerr.GroupIDNotFound.
type Shares struct {
	coordinator *Coordinator
	states      ShareStates
}

// NewShares makes a coordinator serve share groups. It must be called before the coordinator starts,
// and the coordinator needs an Environment.
func NewShares(c *Coordinator, states ShareStates) *Shares {
	c.shares = &Shares{coordinator: c, states: states}
	return c.shares
}

func errNoGroup(id string) error {
	return apierror.New(kerr.GroupIDNotFound, "Group %s not found.", id)
}

// Heartbeat handles a ShareGroupHeartbeat request. The group keeps the slice r.Topics, so the caller must not reuse it.
// Errors wrap kerr.InvalidRequest, UnsupportedVersion, GroupMaxSizeReached, UnknownMemberID and FencedMemberEpoch.
func (s *Shares) Heartbeat(r *ShareHeartbeat, respond func(ShareHeartbeatResult)) {
	if err := r.validate(); err != nil {
		respond(ShareHeartbeatResult{Err: err})
		return
	}
	slices.Sort(r.Topics)
	r.Topics = slices.Compact(r.Topics)
	err := s.runStep(r.Group, r.ifGroupMissing(), func(now time.Time, m *shareMembership, free freeMemory, fx *effects) error {
		return m.heartbeat(now, r, &shareResponse{respond: respond}, free, fx)
	})
	if err != nil {
		respond(ShareHeartbeatResult{Err: err})
	}
}

func (r *ShareHeartbeat) ifGroupMissing() missingGroupRule {
	switch r.Epoch {
	case joinEpoch:
		return createIfMissing
	case leaveEpoch:
		return failIfMissing(errNoGroup(r.Group))
	}
	return failIfMissing(errUnknownMember) // this error makes the client join again; after GROUP_ID_NOT_FOUND it would stop
}

func (r *ShareHeartbeat) validate() error {
	tooLong := func(s string) bool { return len(s) > coordinator.MaxString }
	isGivenAndTooLong := func(s *string) bool { return s != nil && tooLong(*s) }
	switch {
	case strings.TrimSpace(r.MemberID) == "" || utf8.RuneCountInString(r.MemberID) > maxShareMemberID:
		return kerr.InvalidRequest // without a message, as in Kafka
	case strings.TrimSpace(r.Group) == "":
		return apierror.New(kerr.InvalidRequest, "GroupId can't be empty.")
	case r.Rack != nil && strings.TrimSpace(*r.Rack) == "":
		return apierror.New(kerr.InvalidRequest, "RackId can't be empty.")
	case r.Epoch == joinEpoch && len(r.Topics) == 0:
		return apierror.New(kerr.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	case r.Epoch < leaveEpoch:
		return apierror.New(kerr.InvalidRequest, "MemberEpoch is invalid.")
	case tooLong(r.Group), isGivenAndTooLong(r.Rack), slices.ContainsFunc(r.Topics, tooLong):
		return apierror.New(kerr.InvalidRequest, "GroupId, RackId and each topic name may have at most %d bytes.", coordinator.MaxString)
	}
	return nil
}

// DescribedShareGroup is a group in ShareGroupDescribe.
type DescribedShareGroup struct {
	State                  State
	Epoch, AssignmentEpoch int32
	Members                []DescribedShareMember // by id
}

// DescribedShareMember is a member of a DescribedShareGroup. Its slices must not be changed.
type DescribedShareMember struct {
	ID                   string
	Rack                 *string
	Epoch                int32
	ClientID, ClientHost string
	Topics               []string
	Assignment           []ShareTopic
}

// Describe handles a ShareGroupDescribe request for one group. Errors wrap kerr.InvalidGroupID and
// GroupIDNotFound.
func (s *Shares) Describe(id string) (d DescribedShareGroup, err error) {
	if id == "" {
		return d, kerr.InvalidGroupID
	}
	err = s.runStep(id, failIfMissing(errNoGroup(id)), func(_ time.Time, m *shareMembership, _ freeMemory, _ *effects) error {
		d = DescribedShareGroup{State: m.status().state, Epoch: m.epoch, AssignmentEpoch: m.targetEpoch}
		for _, member := range m.sortedMembers() {
			d.Members = append(d.Members, DescribedShareMember{
				ID:         member.id,
				Rack:       member.rack,
				Epoch:      member.epoch,
				ClientID:   member.clientID,
				ClientHost: member.clientHost,
				Topics:     member.topics,
				Assignment: member.assigned,
			})
		}
		return nil
	})
	return d, err
}

// WriteMetrics writes the metrics of the share groups that this broker coordinates. It writes
// nothing until the broker has had a share group.
func (s *Shares) WriteMetrics(w *metrics.Writer) {
	var groups [Dead + 1]int64                                // the number of groups, by state
	for e := range s.coordinator.groups.Labeled(shareLabel) { // the share groups; a group can change its type before it is locked
		if st := e.Lock().status(); st.kind == Share {
			groups[st.state]++
		}
		e.Unlock()
	}
	rebalances := s.coordinator.rebalances.started[Share].Load()
	if groups[Empty]+groups[Stable] == 0 && rebalances == 0 {
		return
	}
	w.Family("kafka_server_group_coordinator_metrics_share_group_count", metrics.GaugeKind, "Share groups that this broker coordinates.")
	w.Int(groups[Empty], "state", "empty")
	w.Int(groups[Stable], "state", "stable")
	w.Counter("kafka_server_group_coordinator_metrics_share_group_rebalance_count", "Rebalances of share groups.", rebalances)
}

package group

import (
	"time"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A commit takes two steps. group.commit checks it, records it as pending (beginCommit), and asks for a write to the log. When
// that write has ended, commitWritten stores the offsets in memory.

// Commit is an OffsetCommit or TxnOffsetCommit request, without the partitions that do not exist.
// The coordinator owns it until it calls done.
type Commit struct {
	Group string
	// Producer is the producer of a TxnOffsetCommit, and otherwise nil. Its offsets become valid when
	// its transaction is committed.
	Producer   *Producer
	ClientID   string // of an OffsetCommit request
	MemberID   string
	InstanceID *string
	Generation int32 // NoGeneration if the client is not in the group, and before version 1
	Version    int16 // of an OffsetCommit request
	Offsets    []CommitOffset

	done   func()
	number uint64 // the sequence number among the group's commits
	timeMS int64  // when the group accepted it, in ms since 1970
}

// CommitOffset is one offset of a commit, and its result.
type CommitOffset struct {
	Topic       string
	Partition   int32
	Offset      int64 // not checked, as in Kafka
	LeaderEpoch int32 // −1 before version 6
	Metadata    string
	CommitMS    int64 // the time of the commit that the client has given, or NoTime; always NoTime from version 2 on
	ExpireMS    int64 // NoExpiry, or when the retention time of the request ends
	Err         error // set when the commit is done
}

// NoTime means that the client has given no time for a commit. The time at which the group accepts it is stored instead.
const NoTime int64 = -1

// value returns what is stored if the offset is committed at nowMS.
func (o *CommitOffset) value(nowMS int64) OffsetValue {
	v := OffsetValue{Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata, CommitMS: nowMS, ExpireMS: o.ExpireMS}
	if o.CommitMS != NoTime {
		v.CommitMS = o.CommitMS
	}
	return v
}

// TopicPartition is the partition that was consumed.
func (o *CommitOffset) TopicPartition() protocol.TopicPartition {
	return protocol.TopicPartition{Topic: o.Topic, Partition: o.Partition}
}

// add adds an offset that gets the time of the commit, and the usual retention. It is used when a mirror copies an offset, and
// when the release of a copied offset commits the local offset again.
func (c *Commit) add(tp protocol.TopicPartition, v OffsetValue) {
	c.Offsets = append(c.Offsets, CommitOffset{
		Topic:       tp.Topic,
		Partition:   tp.Partition,
		Offset:      v.Offset,
		LeaderEpoch: v.LeaderEpoch,
		Metadata:    v.Metadata,
		CommitMS:    NoTime,
		ExpireMS:    NoExpiry,
	})
}

// fail sets an error on all offsets that have none.
func (c *Commit) fail(err error) {
	for i := range c.Offsets {
		if o := &c.Offsets[i]; o.Err == nil {
			o.Err = err
		}
	}
}

// commit handles a commit. It writes the offsets if the membership allows the sender to commit.
func (g *group) commit(now time.Time, c *Commit, fx *effects) {
	if err := g.checkCommit(c, fx); err != nil {
		c.fail(err)
		fx.Do(c.asResponse())
		return
	}
	g.membership.commitAccepted(now, c)
	anyAccepted := false
	for i := range c.Offsets {
		o := &c.Offsets[i]
		o.Err = g.limits.checkMetadata(o.Metadata)
		anyAccepted = anyAccepted || o.Err == nil
	}
	if !anyAccepted { // there is nothing to write
		fx.Do(c.asResponse())
		return
	}
	g.offsets.beginCommit(c)
	g.committers = g.committers.With(c.committer())
	c.timeMS = now.UnixMilli()
	fx.Write(c.asWrite())
}

// checkCommit returns an error if the group is being removed, the sender may not commit, or the offsets would exceed the
// memory that is left for the group. Clients retry after errNotAvailable.
func (g *group) checkCommit(c *Commit, fx *effects) error {
	if g.dead {
		return errNotAvailable
	}
	if err := g.membership.checkCommit(c); err != nil {
		return err
	}
	growth := g.offsets.commitGrowth(c, g.freeMemory)
	if !g.freeMemory.admitGrowth(growth, fx) {
		return errNotAvailable
	}
	return nil
}

// checkMetadata returns kerr.OffsetMetadataTooLarge if the metadata cannot be stored with an
// offset: it exceeds the configured number of characters, or the bytes that a string in a record may have.
func (l *Limits) checkMetadata(metadata string) error {
	if longerThan(metadata, l.OffsetMetadataMaxBytes) || len(metadata) > coordinator.MaxString {
		return errMetadataTooLarge
	}
	return nil
}

// longerThan reports whether a string has more than limit UTF-16 code units, in which Java counts
// the length of a string.
func longerThan(s string, limit int) bool {
	if len(s) <= limit { // each code unit takes at least one byte
		return false
	}
	units := utf8.RuneCountInString(s)
	for _, r := range s {
		if r >= 0x10000 { // it takes two code units, a surrogate pair
			units++
		}
	}
	return units > limit
}

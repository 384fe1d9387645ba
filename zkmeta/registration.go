package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ErrBrokerIDInUse is returned by Register if another process has registered the id.
var ErrBrokerIDInUse = errors.New("zkmeta: the broker id is registered by another process")

// LiveBroker is a registered broker.
type LiveBroker struct {
	BrokerRegistration
	// Epoch is the broker epoch: the transaction that created the node. A higher epoch for
	// the same id means that the broker has registered again.
	Epoch int64
	// Session is the ZooKeeper session that owns the node.
	Session session.ID
}

// Brokers registers this broker, and reads the registrations of all brokers.
type Brokers struct {
	tree
	// registered is the last session in which this process registered its broker, or 0. A later session is allowed to replace
	// that registration. The field is a pointer, because Client.InSession makes copies of Brokers.
	registered *atomic.Int64
}

// Register registers a broker in the ZooKeeper session with this id, and returns its broker epoch.
//
// As in Kafka, one multi creates the node without data and then writes the data. The result of that write has the id of the
// creating transaction (Czxid), which is the broker epoch. The node then has version 1, as in Kafka.
// If the node exists already, the outcome depends on its owner:
//
//   - This session: an earlier attempt of the multi succeeded and its response was lost. The broker is registered.
//   - The previous session of this process: ZooKeeper has not expired it yet. The node is
//     replaced.
//   - Any other session: another process is using the id. The error wraps ErrBrokerIDInUse.
func (s *Brokers) Register(ctx context.Context, id session.ID, reg BrokerRegistration) (epoch int64, err error) {
	data, err := reg.Encode()
	if err != nil {
		return 0, err
	}
	z := s.inSession(id)
	path := BrokerIDPath(reg.ID)
	fail := func(err error) (int64, error) {
		return 0, fmt.Errorf("register broker %d: %w", reg.ID, err)
	}
	for {
		r, err := z.doOne(ctx, session.Multi(
			session.Create(path, nil, session.Ephemeral),
			session.Set(path, data, 0), // a new node has version 0
		))
		if err == nil {
			s.registered.Store(int64(id))
			return r.Multi[1].Stat.Czxid, nil
		}
		if !errors.Is(err, session.ErrNodeExists) {
			return fail(err)
		}
		r, err = z.doOne(ctx, session.Exists(path, nil))
		if errors.Is(err, session.ErrNoNode) {
			continue
		}
		if err != nil {
			return fail(err)
		}
		owner := r.Stat.EphemeralOwner // 0 for a persistent node, which belongs to no session
		switch {
		case owner == int64(id):
			s.registered.Store(int64(id))
			return r.Stat.Czxid, nil
		case owner != 0 && owner == s.registered.Load():
			_, err := z.doOne(ctx, session.Delete(path, r.Stat.Version))
			if err != nil && !errors.Is(err, session.ErrNoNode) && !errors.Is(err, session.ErrBadVersion) {
				return fail(err)
			}
		default:
			return fail(fmt.Errorf("owned by session %v: %w", session.ID(owner), ErrBrokerIDInUse))
		}
	}
}

// Update replaces the data of the registration. The broker epoch does not change.
func (s *Brokers) Update(ctx context.Context, id session.ID, reg BrokerRegistration) error {
	data, err := reg.Encode()
	if err != nil {
		return err
	}
	if _, err := s.inSession(id).doOne(ctx, session.Set(BrokerIDPath(reg.ID), data, session.AnyVersion)); err != nil {
		return fmt.Errorf("update the registration of broker %d: %w", reg.ID, err)
	}
	return nil
}

// Unregister deletes a broker's registration if it belongs to the current session, and reports whether
// it did.
func (s *Brokers) Unregister(ctx context.Context, brokerID int32) (was bool, err error) {
	id := s.zk.SessionID()
	if id == 0 {
		return false, nil
	}
	z := s.inSession(id)
	path := BrokerIDPath(brokerID)
	r, err := z.doOne(ctx, session.Exists(path, nil))
	was = err == nil && r.Stat.EphemeralOwner == int64(id)
	if was {
		_, err = z.doOne(ctx, session.Delete(path, r.Stat.Version))
	}
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return false, fmt.Errorf("unregister broker %d: %w", brokerID, err)
	}
	return was, nil
}

// IsRegistered reports whether a broker is registered in the session with this id. w fires when that may have changed.
func (s *Brokers) IsRegistered(ctx context.Context, id session.ID, brokerID int32, w *session.Watch) (bool, error) {
	r, err := s.inSession(id).doOne(ctx, session.Exists(BrokerIDPath(brokerID), w))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return false, fmt.Errorf("read broker %d: %w", brokerID, err)
	}
	return err == nil && r.Stat.EphemeralOwner == int64(id), nil
}

// List reads all registrations, ordered by id. w fires when a broker registers or leaves. Registrations that cannot be
// read are left out, and malformed has their errors. A caller that reads after each change should use a [BrokerList] instead.
func (s *Brokers) List(ctx context.Context, w *session.Watch) (live []LiveBroker, malformed []error, err error) {
	names, err := s.children(ctx, BrokerIDsPath, w)
	if err != nil {
		return nil, nil, fmt.Errorf("list the brokers: %w", err)
	}
	ids, malformed := parseBrokerIDs(names)
	nodes, err := s.readRegistrations(ctx, ids, nil)
	if err != nil {
		return nil, nil, err
	}
	live, unreadable := splitRegistrations(ids, nodes)
	return live, append(malformed, unreadable...), nil
}

func parseBrokerIDs(names []string) (ids []int32, malformed []error) {
	for _, name := range names {
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil || id < 0 {
			malformed = append(malformed, fmt.Errorf("znode %s/%s: the name is not a broker id", BrokerIDsPath, name))
			continue
		}
		ids = append(ids, int32(id))
	}
	slices.Sort(ids)
	return ids, malformed
}

// readRegistrations reads the registrations of brokers. It leaves out those that do not exist. w fires when a registration
// that was read changes or is deleted.
func (z tree) readRegistrations(ctx context.Context, ids []int32, w *session.Watch) (map[int32]registrationNode, error) {
	paths := make([]string, len(ids))
	for i, id := range ids {
		paths[i] = BrokerIDPath(id)
	}
	nodes := make(map[int32]registrationNode, len(ids))
	for i, r := range z.getAll(ctx, paths, w) {
		if errors.Is(r.Err, session.ErrNoNode) {
			continue
		}
		if r.Err != nil {
			return nil, fmt.Errorf("read broker %d: %w", ids[i], r.Err)
		}
		reg, err := DecodeBrokerRegistration(ids[i], r.Data)
		broker := LiveBroker{BrokerRegistration: reg, Epoch: r.Stat.Czxid, Session: session.ID(r.Stat.EphemeralOwner)}
		nodes[ids[i]] = registrationNode{broker: broker, err: err}
	}
	return nodes, nil
}

// splitRegistrations returns the readable registrations of ids, in that order, and the errors of the unreadable ones.
func splitRegistrations(ids []int32, nodes map[int32]registrationNode) (live []LiveBroker, malformed []error) {
	for _, id := range ids {
		node, exists := nodes[id]
		switch {
		case node.err != nil:
			malformed = append(malformed, node.err)
		case exists:
			live = append(live, node.broker)
		}
	}
	return live, malformed
}

// NextSequenceID returns a positive number that no other call returns. Kafka adds
// reserved.broker.max.id to it to get a broker id. The number is the version of a node, which each write increases.
func (s *Brokers) NextSequenceID(ctx context.Context) (int32, error) {
	for {
		r, err := s.doOne(ctx, session.Set(BrokerSequencePath, []byte{}, session.AnyVersion))
		if errors.Is(err, session.ErrNoNode) {
			err = s.ensurePath(ctx, BrokerSequencePath)
			if err == nil {
				continue
			}
		}
		if err != nil {
			return 0, fmt.Errorf("generate a broker id: %w", err)
		}
		return r.Stat.Version, nil
	}
}

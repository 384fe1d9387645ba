package zkserver

import (
	"encoding/binary"
	"fmt"
)

// This file loads the server's state from the store, and stores its changes.

const (
	metaFormat = "format"
	metaZxid   = "zxid"
	format     = 1 // the only format that this server supports
)

// nothingStored is loop.storedZxid before the first commit to a new store. All real zxids are higher.
const nothingStored = -1

// load reads the state from the store. It creates the initial nodes if the store is empty.
func (l *loop) load() error {
	nodes, storedFormat, err := l.readStore()
	if err != nil {
		return err
	}
	l.storedZxid = l.zxid
	if storedFormat == 0 && len(nodes) == 0 && len(l.sessions) == 0 {
		l.tree.createInitialNodes()
		l.storedZxid = nothingStored
		return l.commit()
	}
	if storedFormat != format {
		return fmt.Errorf("the store has format %d, but this server supports only %d", storedFormat, format)
	}
	if err := l.tree.restore(nodes); err != nil {
		return err
	}
	for id, paths := range l.tree.ephemerals {
		if l.sessions[id] == nil {
			return fmt.Errorf("%d ephemeral nodes belong to session %#x, which is not stored", len(paths), id)
		}
	}
	l.log.Debug("zkserver: loaded", "znodes", len(l.tree.nodes), "sessions", len(l.sessions), "zxid", l.zxid)
	return nil
}

// readStore decodes all entries. It sets l.zxid and l.sessions, and returns the nodes by path. storedFormat is 0 if the store has none.
func (l *loop) readStore() (nodes map[string]*node, storedFormat int64, err error) {
	nodes = map[string]*node{}
	now := l.clock.now()
	err = l.store.Load(func(e Entry) error {
		switch e.Bucket {
		case BucketMeta:
			if len(e.Value) != 8 {
				return fmt.Errorf("stored %s is damaged", e.Key)
			}
			v := int64(binary.BigEndian.Uint64(e.Value))
			switch e.Key {
			case metaFormat:
				storedFormat = v
			case metaZxid:
				l.zxid = v
			}
		case BucketNodes:
			n, err := decodeNode(e.Value)
			if err != nil {
				return fmt.Errorf("node %q: %w", e.Key, err)
			}
			nodes[e.Key] = n
		case BucketSessions:
			s, err := decodeSession(e.Key, e.Value)
			if err != nil {
				return fmt.Errorf("session %s: %w", e.Key, err)
			}
			s.touch(now) // its timeout starts again, so that its client can reconnect
			l.sessions[s.id] = s
		}
		return nil
	})
	return nodes, storedFormat, err
}

func (l *loop) commit() error {
	changes := l.tree.takeChanges()
	for id := range l.dirtySessions {
		change := Change{Bucket: BucketSessions, Key: sessionKey(id)} // without a value, it deletes the session
		if s := l.sessions[id]; s != nil {
			change.Value = s.encode()
		}
		changes = append(changes, change)
	}
	clear(l.dirtySessions)
	if len(changes) == 0 && l.zxid == l.storedZxid {
		return nil
	}
	number := func(v int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(v)) }
	if l.storedZxid <= nothingStored {
		changes = append(changes, Change{Bucket: BucketMeta, Key: metaFormat, Value: number(format)})
	}
	changes = append(changes, Change{Bucket: BucketMeta, Key: metaZxid, Value: number(l.zxid)})
	if err := l.store.Commit(changes); err != nil {
		return err
	}
	l.storedZxid = l.zxid
	l.stats.commits++
	return nil
}

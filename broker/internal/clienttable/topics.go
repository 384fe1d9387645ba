package clienttable

import "sync/atomic"

// This file records which topics each application writes and reads.
//
// Two limits bound the memory. An application has at most maxTopics topics. All applications with open connections together
// have at most maxOpenTopics, which Table.openTopics counts. A topic beyond a limit is not recorded.

// topicUse says when an application last wrote and read a topic, in Unix seconds. 0 means never.
type topicUse struct{ written, read atomic.Int64 }

// NoteWrite records that the client sends records to a topic. The caller has checked that the ACLs allow it.
func (c *Connection) NoteWrite(topic string) {
	if use := c.useOf(topic); use != nil {
		stamp(&use.written, c.Now())
	}
}

// NoteRead records that the client fetches from a topic. The caller has checked that the ACLs allow it.
func (c *Connection) NoteRead(topic string) {
	if use := c.useOf(topic); use != nil {
		stamp(&use.read, c.Now())
	}
}

// useOf returns the entry of a topic in the connection's application, and adds it at the first use. It returns nil if the
// connection has no application, the topic does not exist, or a limit is reached.
func (c *Connection) useOf(topic string) *topicUse {
	a := c.application.Load()
	if a == nil {
		return nil
	}
	if use, known := a.topics.Load(topic); known {
		return use.(*topicUse)
	}
	if !a.table.topicExists(topic) {
		return nil
	}
	var use *topicUse
	if a.hasRoom() { // checked first, because otherwise each request would take the lock while the table is full
		use = a.addTopic(topic)
	}
	if use == nil {
		stamp(&a.topicOmittedAt, c.Now()) // remember that the application's list of topics is incomplete
	}
	return use
}

func (a *application) hasRoom() bool {
	return a.topicCount.Load() < maxTopics && a.table.openTopics.Load() < maxOpenTopics
}

// addTopic adds a topic to an application that has connections. It returns nil if there is no room.
func (a *application) addTopic(topic string) *topicUse {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	if use, known := a.topics.Load(topic); known {
		return use.(*topicUse)
	}
	if !a.hasRoom() {
		return nil
	}
	use := &topicUse{}
	a.topics.Store(topic, use)
	a.topicCount.Add(1)
	a.table.openTopics.Add(1)
	return use
}

func (a *application) eachTopic(visit func(name string, use *topicUse)) {
	if a.topicCount.Load() == 0 {
		return // the first use of a sync.Map allocates, even if it only ranges over an empty one
	}
	for name, use := range a.topics.Range {
		visit(name.(string), use.(*topicUse))
	}
}

// expireTopics removes the topics that were deleted, or not used for long. The caller holds Table.mu.
func (a *application) expireTopics(now int64) {
	a.eachTopic(func(name string, use *topicUse) {
		last := max(use.written.Load(), use.read.Load())
		isNew := last == 0 // a request has just added the topic, and is about to set the time
		if isNew || (isRecent(last, now) && a.table.topicExists(name)) {
			return
		}
		a.topics.Delete(name)
		a.topicCount.Add(-1)
		if a.isOpen() { // openTopics counts only the topics of applications with connections
			a.table.openTopics.Add(-1)
		}
	})
}

// Package session is a ZooKeeper client for a broker.
//
// The project has its own client because the library go-zookeeper lacks three things that a broker needs:
//
//   - An operation can be bound to one session. After that session has expired, the operation fails instead of running in the next
//     one, where the ephemeral nodes that it relied on are gone.
//   - Each operation can be cancelled with a context.
//   - A broker that restarts after a crash can close the session of the dead process at
//     once, if it has saved the session's id and password (CloseSession). Otherwise the old
//     registration blocks the new one until the session expires.
//
// The client reports changes of its session as events to listeners. They get the end of a session before the next one begins. Only a
// server can confirm that a session has expired. If there is no connection for too long, the event TimedOut therefore warns that it
// may have.
//
// A call is one operation in progress, and a group is a list of calls that are sent together. The dispatcher is the one goroutine
// that runs all callbacks. An xid numbers a request. Package zkproto defines multis and zxids.
//
// Package zkproto implements the wire protocol, for this client and for the broker's embedded ZooKeeper server.
// go-zookeeper is used only in tests.
package session

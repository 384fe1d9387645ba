// Package share delivers the records of the partitions that this broker leads to share groups (KIP-932).
// It serves ShareFetch and ShareAcknowledge. It is not a promised API.
//
// A [Manager] has a session for each member, and a share-partition for each group and partition. A
// share-partition is loaded from the share coordinator (package state) at its first fetch, and dropped
// with the leadership. Its state is a pure machine (package internal/machine). This package passes events
// to the machine, and carries out its effects: it reads the log, sets the timer, writes to the coordinator
// and writes the dead letters. docs/design/share-groups.md has the design.
//
// A share-partition has no goroutine, except while it loads, writes dead letters or lets records expire.
// Requests, timers and the callbacks of writes do its work. The Manager has two periodic checks:
// long_jobs.go and unattended.go.
//
// Locks are taken in this order: session.mu, partition.acquiring, partition.mu. Only partition.acquiring
// is held while the log is read.
package share

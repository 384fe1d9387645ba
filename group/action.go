package group

// action is what a step of a group asks for besides writes: a response to a client, a line in the
// broker's log, or work in a goroutine. Actions are data, so tests can inspect what a step decided.
type action interface {
	// run carries the action out for the entry that took the step. No lock is held. It must not block.
	run(c *Coordinator, e *groupEntry)
}

// joinResponse responds to a JoinGroup request.
type joinResponse struct {
	respond func(JoinResult)
	result  JoinResult
}

func (a joinResponse) run(*Coordinator, *groupEntry) { a.respond(a.result) }

// syncResponse responds to a SyncGroup request.
type syncResponse struct {
	respond func(SyncResult)
	result  SyncResult
}

func (a syncResponse) run(*Coordinator, *groupEntry) { a.respond(a.result) }

// commitResponse responds to a commit whose offsets have their results. It is the Commit itself,
// which saves an allocation.
type commitResponse Commit

func (a *commitResponse) run(*Coordinator, *groupEntry) { a.done() }

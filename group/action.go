package group

// action is an effect that sends a response to a client, logs a line, or starts work in a goroutine. Actions are data, so
// tests can inspect what a step decided.
type action interface {
	// run performs the action. e is the entry of the group that took the step. No lock is held, and
	// run must not block.
	run(c *Coordinator, e *groupEntry)
}

type joinResponse struct {
	respond func(JoinResult)
	result  JoinResult
}

func (a joinResponse) run(*Coordinator, *groupEntry) { a.respond(a.result) }

type syncResponse struct {
	respond func(SyncResult)
	result  SyncResult
}

func (a syncResponse) run(*Coordinator, *groupEntry) { a.respond(a.result) }

// commitResponse responds to an offset commit. It needs no result field, because the step has stored each offset's error in the Commit.
// A step converts its *Commit to a *commitResponse, which saves the allocation of a separate action.
type commitResponse Commit

func (c *Commit) asResponse() *commitResponse { return (*commitResponse)(c) }

func (a *commitResponse) run(*Coordinator, *groupEntry) { a.done() }

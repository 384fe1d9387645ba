package coordinator

import "time"

// StateMachine is the state of one key, for example of a group. A is the type of its actions: the
// effects other than writes, such as responses.
//
// A step handles one event: it takes the time, changes the state, and adds what has to be done to the effects. It reads no
// clock, waits for nothing and calls no outside code. The runtime runs one step at a time. Once Dead returns true, as it does
// after Resign, the only further step is Written, for the writes that were still under way.
type StateMachine[A any] interface {
	// Loaded is the first step of a state that was read from the log.
	Loaded(now time.Time, fx *Effects[A])
	// Written is the step that follows a write. With err == nil the write is durable, in a
	// batch whose first record has the offset base. The result of a later batch can come first.
	Written(now time.Time, w Write, base int64, err error, fx *Effects[A])
	// Tick does what is due. It may be called too early.
	Tick(now time.Time, fx *Effects[A])
	// Resign responds to all waiting requests with kerr.NotCoordinator, because this broker does
	// not lead the partition any more. Dead is true afterwards.
	Resign(now time.Time, fx *Effects[A])

	// NextTick is when Tick is due, or the zero time.
	NextTick() time.Time
	// Dead reports whether the key does not exist any more. The runtime then forgets it.
	Dead() bool
	// Usage is what the state uses now.
	Usage() Usage
	// SetRoom is called before each step. It sets by how much the state is allowed to grow in the step.
	SetRoom(room Usage)
}

// Effects are the work that a step of a state machine leaves to the runtime. The zero value is empty.
type Effects[A any] struct {
	// Writes are appended to the log, in this order and before the writes of later steps.
	Writes []Write
	// Actions are given to Config.Do, in this order. By then the writes are queued, and no lock is
	// held.
	Actions []A
	// NoRoom reports that a request was refused because it would exceed the limit from SetRoom.
	NoRoom bool
}

// Write adds a write.
func (fx *Effects[A]) Write(w Write) { fx.Writes = append(fx.Writes, w) }

// Do adds an action.
func (fx *Effects[A]) Do(a A) { fx.Actions = append(fx.Actions, a) }

// reset removes everything and keeps the memory.
func (fx *Effects[A]) reset() {
	clear(fx.Writes)
	clear(fx.Actions)
	fx.Writes = fx.Writes[:0]
	fx.Actions = fx.Actions[:0]
	fx.NoRoom = false
}

// Usage is how much a state machine uses of the resources that all of them share.
type Usage struct {
	Bytes    int // memory, approximately
	Requests int // waiting requests, of the kinds whose number is limited
}

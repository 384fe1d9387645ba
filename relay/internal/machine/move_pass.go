package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// The cleaner of a relay partition wants to delete the log below c.newStartOffset. This file moves the payloads out of that part.
//
// For a move, the journal, which does all the relay's writes to the log, appends the payload again. Then the state gets the new
// location, through Records.Move or Queues.Move.
//
// The work is spread over many Steps.

// scanSlots is the number of records that the cleaner looks at in one Step.
const scanSlots = 1 << 16

// movePass is one scan for payloads below the new start offset. It visits all waiting records, and then all queued records.
type movePass struct {
	slot        state.Slot // the next record
	recordsDone bool
	queues      []*state.Queue // the queues that remain to be visited
	// nextQueued numbers the next record of queues[0]. The numbers count from the first record that the queue has ever had, because
	// records may leave its front between two Steps. The index in Queue.Records is nextQueued minus Queue.Popped.
	nextQueued    int
	newLocations  map[int64]int64 // the new location of each moved payload that several queued records share, by old location
	foundTooLarge bool            // a payload does not fit into a control batch, so it cannot be moved
}

// continuePass does the next part of a pass, or begins one. Between two parts, a waiting record can become a queued record, and that
// can change its queue. The pass can miss such a payload. But the cleaner makes passes until no payload is left below
// c.newStartOffset.
func (c *cleaner) continuePass(nowMS int64) error {
	if c.pass == nil {
		c.pass = &movePass{newLocations: map[int64]int64{}}
	}
	if !c.pass.recordsDone {
		return c.moveRecords(nowMS)
	}
	if len(c.pass.queues) > 0 {
		return c.moveQueued(nowMS)
	}
	if c.pass.foundTooLarge { // the segments cannot be freed
		c.phase = idle
		c.backOff(nowMS)
	}
	c.pass = nil
	return nil
}

// collect reads a payload and appends it to messages, the list of what is to be moved. It skips a payload that is outside the segments
// to be freed, or too large to move. isCollected is then false.
func (c *cleaner) collect(messages []message, payload state.Queued) (_ []message, isCollected bool, err error) {
	if payload.Location >= c.newStartOffset {
		return messages, false, nil
	}
	if !c.journal.canMove(payload.Size) {
		c.pass.foundTooLarge = true
		return messages, false, nil
	}
	var m message
	err = c.payloads.readOriginal(payload, &m)
	m.detachForMove() // so that a small message does not keep its whole batch in memory
	return append(messages, m), true, err
}

// budgetPerMove is charged to the byte budget of a Step for each moved payload, besides its size. It limits one Step to about a
// thousand small payloads.
const budgetPerMove = 1 << 10

// moveRecords moves the payloads of the next waiting records, as many as the byte budget of one Step allows.
func (c *cleaner) moveRecords(nowMS int64) (err error) {
	var messages []message
	var slots []state.Slot
	p := c.pass
	budget := c.limits.WorkBytes
	seen := 0
	p.recordsDone = true // unless the loop stops early
	for slot, r := range c.state.Records.From(p.slot) {
		seen++
		if budget <= 0 || seen > scanSlots {
			p.slot = slot
			p.recordsDone = false
			break
		}
		payload := state.Queued{Location: r.Location, Size: r.Size} // the record is not queued, but collect reads both kinds alike
		var isCollected bool
		messages, isCollected, err = c.collect(messages, payload)
		if err != nil {
			return err
		}
		if isCollected {
			slots = append(slots, slot)
			budget -= int(r.Size) + budgetPerMove
		}
	}
	if p.recordsDone {
		p.queues = slices.Collect(c.state.Queues.All())
	}
	return c.journal.appendAgain(messages, nowMS, func(i int, location int64) { c.state.Records.Move(slots[i], location) })
}

// moveQueued is like moveRecords, for the records in the first remaining queue. A payload that several queued records share is
// written only once. The further records just get its new location.
func (c *cleaner) moveQueued(nowMS int64) (err error) {
	var messages []message
	var indexes []int // for each message, the index of its record in the queue
	p := c.pass
	queues := &c.state.Queues
	q := p.queues[0]
	i := max(p.nextQueued-q.Popped, 0)
	for budget := c.limits.WorkBytes; i < len(q.Records) && budget > 0; i++ {
		budget -= state.QueuedBytes // a record that need not be moved costs something too, so that the scan is limited
		if location, wasMoved := p.newLocations[q.Records[i].Location]; wasMoved {
			queues.Move(q, i, location)
			// Save the changes of the state before they get too large for one record of the log.
			if err := c.journal.saveIfFull(nowMS); err != nil {
				return err
			}
			continue
		}
		var isCollected bool
		messages, isCollected, err = c.collect(messages, q.Records[i])
		if err != nil {
			return err
		}
		if isCollected {
			indexes = append(indexes, i)
			budget -= int(q.Records[i].Size) + budgetPerMove
		}
	}
	p.nextQueued = q.Popped + i
	if i >= len(q.Records) {
		p.queues = p.queues[1:]
		p.nextQueued = 0
	}
	return c.journal.appendAgain(messages, nowMS, func(messageIndex int, location int64) {
		if old := messages[messageIndex].location; queues.Shared(old) {
			p.newLocations[old] = location
		}
		queues.Move(q, indexes[messageIndex], location)
	})
}

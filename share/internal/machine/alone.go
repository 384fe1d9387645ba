package machine

// Wants says why a share-partition needs a member that holds no other record.
type Wants struct {
	Extra bool // a record waits for its extra delivery
	First bool // see queue.Queue.DoubtsFirst
}

// Wants returns the reasons that a fetch could satisfy now.
func (m *Machine[F, A]) Wants(in Input) (w Wants) {
	if _, ok, _ := m.NextFetchOffset(in); ok {
		end, _ := m.acquirableEnd(in)
		_, w.Extra = m.queue.NextExtra(end, in.Rules)
		w.First = m.queue.DoubtsFirst()
	}
	return w
}

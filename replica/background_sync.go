package replica

// When a replica moves to another log directory, its future log must be on the disk before it is used. A single fsync at the
// end would take long, and delay other writes to that disk. The future log is therefore synced in steps.

// syncStep is the number of copied bytes after which a sync begins. About twice as many bytes are unsynced at most: one
// step that is being synced, and one that is being copied.
const syncStep = 32 << 20

// backgroundSync lets the disk write one part of a future log while the next part is copied. One goroutine uses it.
type backgroundSync struct {
	sync    func() error // syncs the files of the future log
	bytes   int          // copied since the last sync began
	running chan error   // gets the result of the last sync; nil if wait has taken it, or if there was no sync
}

// add counts copied bytes. After each syncStep, it waits for the last sync and begins the next one.
func (s *backgroundSync) add(bytes int) error {
	s.bytes += bytes
	if s.bytes < syncStep {
		return nil
	}
	if err := s.wait(); err != nil {
		return err
	}
	result := make(chan error, 1)
	s.bytes = 0
	s.running = result
	go func() { result <- s.sync() }()
	return nil
}

// wait returns the result of the running sync, if there is one.
func (s *backgroundSync) wait() error {
	if s.running == nil {
		return nil
	}
	err := <-s.running
	s.running = nil
	return err
}

//go:build !linux

package server

// acked is unknown on this system. A response then counts as stalled until all of it has been sent.
func (s *sender) acked() uint64 { return 0 }

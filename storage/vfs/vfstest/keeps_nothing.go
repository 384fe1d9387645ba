package vfstest

// KeepsNothing is a source of randomness with which [Mem.Crash] keeps nothing that was not synced.
type KeepsNothing struct{}

// Uint64 implements rand.Source. Its value selects the first of any few choices.
func (KeepsNothing) Uint64() uint64 { return 1 << 32 }

package simulator

import "testing"

// Step runs a named part of a test. It takes the place of t.Run, which a bubble does not allow. The output of a failed test
// names each step before its errors. A fatal error ends the whole test.
func Step(t *testing.T, name string, do func()) {
	t.Helper()
	t.Log("step:", name)
	do()
}

package brokertest_test

import (
	"context"
	"log"
	"os"
	"slices"
	"testing"
)

// exampleTB takes the place of the *testing.T that an example does not have.
type exampleTB struct {
	testing.TB
	cleanups []func()
}

// exampleTest returns a testing.TB, and a function that runs its cleanups.
func exampleTest() (t testing.TB, end func()) {
	e := &exampleTB{}
	return e, func() {
		for _, cleanup := range slices.Backward(e.cleanups) {
			cleanup()
		}
	}
}

func (*exampleTB) Helper()                           {}
func (*exampleTB) Failed() bool                      { return false }
func (*exampleTB) Context() context.Context          { return context.Background() }
func (*exampleTB) Errorf(format string, args ...any) { log.Panicf(format, args...) }
func (*exampleTB) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (e *exampleTB) Cleanup(f func())                { e.cleanups = append(e.cleanups, f) }

func (e *exampleTB) TempDir() string {
	dir, err := os.MkdirTemp("", "brokertest")
	if err != nil {
		log.Panic(err)
	}
	e.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

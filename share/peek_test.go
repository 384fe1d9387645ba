package share

import (
	"errors"

	"github.com/gracchus-mq/gracchus/share/state"
)

// ReadSummary fails, because the tests of Peek in admin and cli have a real share coordinator.
func (*fakeStore) ReadSummary(_ state.Key, done func(state.Summary, error)) {
	done(state.Summary{}, errors.ErrUnsupported)
}

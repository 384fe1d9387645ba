package explain

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestCauses(t *testing.T) {
	for _, test := range []struct {
		code    *kerr.Error
		message string
		want    error
	}{
		{kerr.TopicAuthorizationFailed, "A route needs WRITE on topic b", ErrFurtherRight},
		{kerr.TopicAuthorizationFailed, "Authorization failed.", nil},
		{kerr.InvalidConfig, "Unknown topic config name: gracchus.relay.enable", ErrNoRelaySupport},
		{kerr.InvalidConfig, "Tiered Storage functionality is disabled in the broker.", ErrTieringOff},
		{kerr.InvalidConfig, "Invalid value 9 for configuration local.retention.ms", ErrLocalRetention},
		{kerr.InvalidConfig, "Remote log storage is unsupported for the compacted topics", ErrTieredCompaction},
		{kerr.InvalidConfig, "Invalid value x for configuration segment.ms", nil},
		{kerr.PolicyViolation, "no compacted topics", nil},
	} {
		// The name of a resource tells no cause.
		err := For(test.code, test.message, "group %s", "who needs local.retention.ms")
		if !errors.Is(err, test.code) {
			t.Errorf("%q has lost its code", test.message)
		}
		for _, c := range causes {
			if got := errors.Is(err, c.cause); got != (c.cause == test.want) {
				t.Errorf("%q has the cause %q: %v", test.message, c.cause, got)
			}
		}
	}
}

package report

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// IsOn asks a broker whether one of its settings is true. An error means that the answer is unknown.
func IsOn(ctx context.Context, send Send, broker int32, setting string) (bool, error) {
	name := strconv.Itoa(int(broker))
	all, err := Describe(ctx, send, kmsg.ConfigResourceTypeBroker, []string{name}, []string{setting})
	described, found := all[name]
	if !found && err == nil {
		return false, ErrNotDescribed
	}
	if !found {
		return false, err
	}
	for _, c := range described.Configs {
		if c.Name == setting && strings.EqualFold(text.OrEmpty(c.Value), "true") {
			return true, nil
		}
	}
	// The setting is false or missing. That is a "no", unless the broker has refused to describe its settings.
	return false, kerr.ErrorForCode(described.ErrorCode)
}

package admin

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// OwnSettingNames asks brokers about the settings that begin with [diagnose.OwnPrefix]. It returns the names that one of
// them knows, and the names with a dynamic value. It leaves out a broker that refuses, or does not respond soon.
func OwnSettingNames(ctx context.Context, cl *kgo.Client, brokers []int32) (known, dynamic []string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	described := make([][]kmsg.DescribeConfigsResponseResourceConfig, len(brokers))
	var calls sync.WaitGroup
	for i, id := range brokers {
		calls.Go(func() { described[i], _ = BrokerSettings(ctx, cl.Broker(int(id)), id) })
	}
	calls.Wait()
	for _, c := range slices.Concat(described...) {
		if !strings.HasPrefix(c.Name, diagnose.OwnPrefix) {
			continue
		}
		if c.ConfigType != 0 { // an unknown setting has no type
			known = append(known, c.Name)
		}
		if ConfigValue(c).Dynamic() {
			dynamic = append(dynamic, c.Name)
		}
	}
	slices.Sort(known)
	slices.Sort(dynamic)
	return slices.Compact(known), slices.Compact(dynamic)
}

package admin

import (
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

func TestAskInTurns(t *testing.T) {
	for entries, want := range map[int]struct {
		turns   time.Duration
		reports int64
	}{10: {1, 0}, entriesInFlight / 4: {5, 20}, 2 * entriesInFlight: {20, 20}} {
		synctest.Test(t, func(t *testing.T) {
			var reports atomic.Int64
			ctx, begun := progress.Listen(t.Context(), func(progress.Step) { reports.Add(1) }), time.Now()
			AskInTurns(ctx, "asking", make([]int, 20), func(int) int { return entries }, func(int) (int, error) {
				time.Sleep(turnLimit / 2)
				return 0, nil
			})
			if turns := time.Since(begun) / (turnLimit / 2); turns != want.turns || reports.Load() != want.reports {
				t.Errorf("%d entries: %d turns and %d reports, want %v", entries, turns, reports.Load(), want)
			}
		})
	}
}

// Brokers that do not respond wait for their timeouts together.
func TestSilentBrokersGiveUpTheirTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const brokers, atOnce, timeout = 20, 4, 30 * time.Second
		begun := time.Now()
		AskInTurns(t.Context(), "asking", make([]int, brokers), func(int) int { return entriesInFlight / atOnce }, func(int) (int, error) {
			time.Sleep(timeout)
			return 0, nil
		})
		if took, want := time.Since(begun), (brokers/atOnce-1)*turnLimit+timeout; took != want {
			t.Errorf("they have taken %v, want %v", took, want)
		}
	})
}

func connectToMock(t *testing.T, c *admintest.Cluster) *kgo.Client {
	t.Cleanup(c.Stop)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Address()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestTopicsShareTheirSettings(t *testing.T) {
	client := connectToMock(t, &admintest.Cluster{Size: admintest.Size{Brokers: 3}})
	names := []string{admintest.TopicName(1), admintest.TopicName(2)}
	all, err := DescribeWithDefaults(t.Context(), client, kmsg.ConfigResourceTypeTopic, names)
	first, second := all[names[0]], all[names[1]]
	if err != nil || first.Text("retention.ms") != "86400000" || reflect.ValueOf(first).Pointer() != reflect.ValueOf(second).Pointer() {
		t.Errorf("the topics have maps of their own: %v", err)
	}
	shared := sharedValues{}
	own, inherited := configList{{Name: "a", Source: kmsg.ConfigSourceDynamicTopicConfig}}, configList{{Name: "a", Source: kmsg.ConfigSourceDefaultConfig}}
	if !shared.of(own)["a"].Dynamic() || shared.of(inherited)["a"].Dynamic() {
		t.Error("values from different sources are shared")
	}
}

func TestLagsOfManyGroupsAreReadInParts(t *testing.T) {
	c := &admintest.Cluster{Size: admintest.Size{Brokers: 3, Topics: 10, PartitionsPerTopic: 2, Groups: 2600}}
	var fetches atomic.Int64
	c.Hook = func(_ int, req kmsg.Request) {
		if req.Key() == kmsg.OffsetFetch.Int16() {
			fetches.Add(1)
		}
	}
	client := connectToMock(t, c)
	groups, err := ListGroups(t.Context(), client)
	totals, _ := TotalLags(t.Context(), client, groups)
	if err != nil || len(totals) != c.Groups || totals["group-002599"] != 20 || fetches.Load() != 2*3 || c.Requests() > 50 {
		t.Errorf("%d lags from %d requests for offsets: %v", len(totals), fetches.Load(), err)
	}
}

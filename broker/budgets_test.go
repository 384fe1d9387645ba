package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// startOn starts a broker with tiered storage and a console. The broker believes that it runs on the host m.
func startOn(t *testing.T, h *simulator.Host, m sizing.Host, properties map[string]string) *simulator.Broker {
	if err := h.Disk.MkdirAll("/remote", 0o755); err != nil {
		t.Fatal(err)
	}
	properties["gracchus.remote.url"] = "file:///remote"
	properties["metrics.listener"] = "127.0.0.1:9644"
	b := h.Build(t, properties)
	*b.Parts().Sizes = m
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

func limitOf(name string) string { return fmt.Sprintf("gracchus_budget_limit{budget=%q}", name) }

// The table in budgets.md has the values of package sizing. This test shows that the parts have them too.
func TestPartsGetTheBudgetsOfTheMachine(t *testing.T) {
	ofProcess := []string{"decompressions", "decompressed_batches", "log_files", "client_fetch_files", "broker_fetch_files", "overflow_connections"}
	for _, m := range []sizing.Host{sizing.Of(sizing.SmallestHeapBytes, 2), sizing.Of(768<<20, 2), sizing.Of(192<<30, 64)} {
		synctest.Test(t, func(t *testing.T) {
			b := startOn(t, simulator.NewHost(), m, map[string]string{})
			defer simulator.Stop(t, b)
			values := simulator.Scrape(t, b).Values
			for _, budget := range sizing.Budgets {
				if budget.Name == "" || slices.Contains(ofProcess, budget.Name) {
					continue
				}
				if got, want := int64(values[limitOf(budget.Name)]), budget.Value(m); got != want {
					t.Errorf("%+v: the limit of %s is %d, want %d", m, budget.Name, got, want)
				}
			}
		})
	}
}

func TestSettingsWinOverTheMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		properties, want := map[string]string{}, map[string]int64{}
		for i, budget := range sizing.Budgets {
			if budget.Name == "" || budget.Setting == "" {
				continue
			}
			value := int64(300 + i)
			if budget.Unit == sizing.Bytes {
				value <<= 21 // log.cleaner.threads need more than 1 MiB each
			}
			properties[budget.Setting], want[budget.Name] = fmt.Sprint(value), value
		}
		b := startOn(t, simulator.NewHost(), sizing.Of(192<<30, 64), properties)
		defer simulator.Stop(t, b)
		values := simulator.Scrape(t, b).Values
		for name, limit := range want {
			if got := int64(values[limitOf(name)]); got != limit {
				t.Errorf("the limit of %s is %d, but its setting is %d", name, got, limit)
			}
		}
	})
}

func TestDoctorNamesAFullBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, map[string]string{"gracchus.group.memory.bytes": "10000", "offsets.topic.num.partitions": "1"})
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		problems := func() []diagnose.Problem {
			findings := admin.BrokerFindings(t.Context(), c, []int32{1})
			return slices.DeleteFunc(findings.Problems(), func(p diagnose.Problem) bool { return p.Check != diagnose.CheckFullBudget })
		}
		if found := problems(); len(found) > 0 {
			t.Fatalf("an idle broker has %v", found)
		}

		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 0, -1)
		for i := 0; simulator.Scrape(t, b).Values[`gracchus_budget_full_total{budget="groups"}`] == 0; i++ {
			if i == 100 {
				t.Fatal("the memory of groups does not become full")
			}
			_ = kadm.NewClient(c).CommitAllOffsets(t.Context(), fmt.Sprint("group-", i), offsets) // the last one is refused
		}
		found := problems()
		if len(found) != 1 || !strings.HasPrefix(found[0].What, "The budget groups of broker 1 was full") ||
			!strings.Contains(found[0].What, "COORDINATOR_NOT_AVAILABLE") || !strings.Contains(found[0].Do, "gracchus.group.memory.bytes") {
			t.Fatalf("the problems are %v", found)
		}
		t.Log(found)

		time.Sleep(diagnose.BudgetPeriod + time.Minute)
		if found := problems(); len(found) > 0 {
			t.Errorf("long after the last refusal, the problems are %v", found)
		}
	})
}

func TestDescribeConfigsShowsTheValuesInForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := sizing.Of(192<<30, 64)
		h := simulator.NewHost()
		b := startOn(t, h, m, map[string]string{})
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		want := func(name string, value any) {
			t.Helper()
			described, err := admin.DescribeConfigs(t.Context(), c, kmsg.ConfigResourceTypeBroker, []string{"1"})
			if got := described["1"][name].Value; err != nil || got == nil || *got != fmt.Sprint(value) {
				t.Errorf("%s is not %v: %+v, error %v", name, value, described["1"][name], err)
			}
		}
		for _, budget := range sizing.Budgets {
			if budget.Setting != "" && budget.Name != "log_files" { // that one depends on the process
				want("gracchus.effective."+budget.Setting, budget.Value(m))
			}
		}
		for _, name := range []string{"num.replica.fetchers", "log.cleaner.threads"} {
			want(name, 1)
			if refusal := simulator.AlterBrokerConfig(t, c, "1", name, "2", kmsg.IncrementalAlterConfigOpSet); refusal != "" {
				t.Fatal(refusal)
			}
			synctest.Wait()
			want("gracchus.effective."+name, 2)
		}
	})
}

func TestDoctorNamesABrokerThatIsTooSmallToControl(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 3, nil)
		synctest.Wait()
		*b.Parts().Sizes = sizing.Of(2400, 2) // for two partitions; no broker would start with it
		if reason := b.Parts().YieldsElection(); reason == "" || simulator.Scrape(t, b).Values[`gracchus_budget_full_total{budget="controller_partitions"}`] != 1 {
			t.Errorf("the broker yields because %q, and the metric does not count that", reason)
		}
		findings := admin.BrokerFindings(t.Context(), c, []int32{1})
		if found := fmt.Sprint(findings.Problems()); !strings.Contains(found, "The budget controller_partitions of broker 1 is too small for 3.") {
			t.Errorf("the problems are %v", found)
		}
	})
}

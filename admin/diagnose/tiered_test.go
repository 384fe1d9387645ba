package diagnose

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

var tierNow = time.UnixMilli(1_800_000_000_000)

func tieredTopic(reports ...tierstatus.Partition) []TieredTopic {
	t := TieredTopic{Name: "events", TierRetention: TierRetention{Total: Retention{MS: 7_200_000, Bytes: -1}}}
	for i, r := range reports {
		r.Partition = int32(i)
		p := NewTieredPartition(r.Partition, r.Partition+1, []int32{r.Partition + 1})
		p.SetReport(r, tierNow)
		t.Partitions = append(t.Partitions, p)
	}
	return []TieredTopic{t}
}

func TestTieredProblems(t *testing.T) {
	behind := func(wait time.Duration, unstable bool) tierstatus.Partition {
		return tierstatus.Partition{BehindSegments: 1, BehindBytes: 2000, BehindSinceMS: tierNow.Add(-wait).UnixMilli(), Unstable: unstable}
	}
	failing := func(operation, cause string, lasted time.Duration) tierstatus.Partition {
		p := behind(lasted, false)
		p.Failures = []tierstatus.Failure{{Operation: operation, Cause: cause, Error: "error of " + lasted.String(), SinceMS: p.BehindSinceMS}}
		return p
	}
	reported := func(reports ...tierstatus.Partition) []Problem { return TieredTopics(tieredTopic(reports...), tierNow) }
	topics := tieredTopic(tierstatus.Partition{})
	stores := func(a, b RemoteStore) []Problem {
		return TierBrokers([]TierBroker{{1, true, &a}, {2, true, &b}, {3, true, nil}}, topics)
	}
	replicas := func(own int) []Problem {
		return TierMetadataReplicas(map[string]int{remoteconfig.MetadataTopicName: own, "events": 2, "plain": 3}, topics)
	}
	endless := []TieredTopic{{Name: "all", TierRetention: TierRetention{Total: Retention{-1, -1}}}}
	for name, test := range map[string]struct {
		got        []Problem
		kind, text string // "" if nothing is wrong
	}{
		"healthy":       {got: reported(tierstatus.Partition{}, tierstatus.Partition{Loading: true}, behind(9*time.Minute, true))},
		"behind":        {reported(behind(time.Hour, false), behind(11*time.Minute, false)), "warning tiered-behind", "2 partitions are 4 kB and up to 1 h behind"},
		"held":          {reported(behind(time.Hour, true)), "warning tiered-held", "gracchus txn list"},
		"away":          {reported(failing("copy", "unavailable", time.Minute), failing("copy", "unavailable", time.Hour)), "warning tiered-store-unavailable", "1 h ago: error of 1h0m0s"},
		"denied":        {reported(failing("delete", "denied", time.Minute)), "warning tiered-store-denied", "Broker 1 cannot delete"},
		"missing":       {reported(failing("read", "missing", time.Minute)), "failure tiered-object-missing", "lifecycle"},
		"damaged":       {reported(failing("read", "damaged", time.Minute)), "failure tiered-object-damaged", "key pair"},
		"loading":       {reported(failing("load", "metadata", time.Hour)), "failure tiered-metadata", "__remote_log_metadata"},
		"later release": {reported(failing("verify", "new", time.Minute)), "warning tiered-failure", "cannot verify"},

		"one bucket":    {got: stores(RemoteStore{URL: "s3://a/", Endpoint: "x"}, RemoteStore{URL: "s3://a/"})},
		"one host":      {got: stores(RemoteStore{URL: "file:///a/", Host: "x"}, RemoteStore{URL: "file:///a/", Host: "x"})},
		"two buckets":   {stores(RemoteStore{URL: "s3://a/"}, RemoteStore{URL: "s3://b/"}), "warning tiered-different-stores", "s3://a/ (broker 1), s3://b/ (broker 2)"},
		"two endpoints": {stores(RemoteStore{Endpoint: "x"}, RemoteStore{Endpoint: "y"}), "warning tiered-different-stores", "y (broker 2)"},
		"two hosts":     {stores(RemoteStore{Host: "x"}, RemoteStore{Host: "y"}), "warning tiered-local-folder", "y (broker 2)"},
		"all off":       {got: TierBrokers([]TierBroker{{ID: 1}}, nil)},
		"other off":     {TierBrokers([]TierBroker{{ID: 1, On: true}, {ID: 2}}, topics), "warning tiered-off", "Broker 2 has"},
		"replica off":   {TierBrokers([]TierBroker{{ID: 1}}, topics), "failure tiered-off", "gracchus.remote.url"},

		"enough replicas": {got: replicas(2)},
		"few replicas":    {replicas(1), "warning tiered-metadata-replicas", "--replication-factor 2"},
		"no limit":        {got: TierMetadataRetention(Retention{math.MaxInt64, -1}, endless)},
		"long retention":  {got: TierMetadataRetention(Retention{9_000_000, -1}, topics)},
		"short retention": {TierMetadataRetention(Retention{3_600_000, -1}, topics), "warning tiered-metadata-retention", "of 1 h"},
		"endless topic":   {TierMetadataRetention(Retention{9_000_000, -1}, endless), "warning tiered-metadata-retention", "of 2 h 30 min"},
		"size limit":      {TierMetadataRetention(Retention{-1, 5000}, topics), "warning tiered-metadata-retention", "5 kB per partition"},
	} {
		checkLevels(t, test.got)
		var kinds, texts string
		for _, p := range test.got {
			kinds, texts = kinds+string(p.Level)+" "+p.Check.String(), texts+p.What+p.Do
		}
		if kinds != test.kind || !strings.Contains(texts, test.text) {
			t.Errorf("%s: got %+v, want %q with %q", name, test.got, test.kind, test.text)
		}
	}
}

func TestTieredSizes(t *testing.T) {
	topics := tieredTopic(tierstatus.Partition{LocalStart: 60, Uploaded: 89, End: 100, LocalBytes: 400, RemoteBytes: 900, BehindBytes: 50},
		tierstatus.Partition{Loading: true, End: 1, LocalBytes: 7})
	if got, want := SumTiers(topics...), (TierTotal{400, 900, 50, 1}); got != want {
		t.Errorf("sums %+v, want %+v", got, want)
	}
	if p := topics[0].Partitions; p[0].LogBytes() != 1000 || p[1].LogBytes() != Unknown {
		t.Errorf("sizes %d and %d, want 1000 and an unknown one", p[0].LogBytes(), p[1].LogBytes())
	}
}

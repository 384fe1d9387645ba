package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

func TestMirrorEstimatesTheTimeLeft(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		producer := source.host.Client(t, kgo.SeedBrokers(sourceAddress), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
		defer producer.Close()
		var records []*kgo.Record
		for range 1000 {
			records = append(records, &kgo.Record{Topic: "t", Value: make([]byte, 300)}, &kgo.Record{Topic: "t2", Value: make([]byte, 3000)})
		}
		source.must(producer.ProduceSync(t.Context(), records...).FirstErr())
		source.must(source.trim(500))
		target.properties["gracchus.mirror.max.bytes.per.second"] = "64000"
		target.continueOn(target.host)
		target.follow(source)
		rounds()
		estimate := target.mirror().Progress()
		began := time.Now()
		isComplete := func() bool { return target.mirror().Progress().Percent >= 100 }
		poll.Within(100*time.Second).Every(time.Second).Until(t, "the copy is complete", isComplete)
		took := int64(time.Since(began).Seconds())
		if left := estimate.SecondsLeft; took < 15 || left < took*3/4 || left > took*5/4 || estimate.Percent != 100*(1500-estimate.LagRecords)/1500 {
			t.Errorf("%v It took %d s.", estimate, took)
		}
	})
}

func TestMetricsSayWhyAMirrorHasStopped(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		source.deleteTopic()
		rounds()
		scrape := target.mirrorMetrics
		if got := scrape(); !strings.Contains(got, `gracchus_mirror_state{mirror="old",topic="t",partition="0",state="source-missing"} 1`) {
			t.Error(got)
		}
		target.failOver()
		target.must(target.set(mirrorconfig.TopicState, string(mirrorconfig.Fenced)))
		rounds()
		if got, problems := scrape(), target.mirror().Diagnosis().Problems(); strings.Contains(got, "topic=") || !strings.Contains(got, `_problems{mirror="old"} 0`) || len(problems) > 0 {
			t.Errorf("a fenced topic has %v and\n%s", problems, got)
		}
		source.stop()
		if rounds(); !strings.Contains(scrape(), `_problems{mirror="old"} 1`) {
			t.Error(scrape())
		}
	})
}

func TestCopiedTransactionDoesNotHang(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		_, err := source.begin("open")
		source.must(err)
		target.follow(source)
		metadata, err := admin.Metadata(t.Context(), target.client, "t")
		target.must(err)
		if !target.expect(mirrorstatus.Following, 0, 1).OpenTransaction {
			t.Fatal("the copy has no open transaction")
		}
		if found := admin.HeldBack(t.Context(), target.client, metadata, time.Minute); len(found.List) > 0 || found.Err != nil {
			t.Errorf("got %+v", found)
		}
	})
}

package queues

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const (
	fewRetries   = "100,000 waiting jobs"
	manyRetries  = "1 million waiting jobs"
	heapPerRetry = "live heap B/job"
)

// retriesOnce lets every tenth job of a partition fail and wait for an hour. Then it kills and starts the broker, which
// is the leader and the share coordinator. The broker must deliver a healthy job, and keep the waiting ones and their due time.
func retriesOnce(b *runner.Bench, waiting int) (results.Values, error) {
	broker := b.Launch(results.Ours, b.Options(append([]string{"metrics.listener=127.0.0.1:0"}, queueProperties...)...))
	defer func() { runner.Cluster{broker}.Destroy() }()
	q, err := openJobQueue(b, runner.Cluster{broker}, true, autoSetting, "gracchus.retry.backoff.ms=3600000")
	if err != nil {
		return nil, err
	}
	small := [][]byte{make([]byte, 16)}
	if err := q.send(10*waiting, small, nil); err != nil {
		return nil, err
	}
	heapBefore, err := process.LiveHeap(broker)
	if err != nil {
		return nil, err
	}
	cpu, err := runner.Cluster{broker}.Spent(func() error {
		return q.hire(queueWorkers, kgo.ShareGroup(q.group), func(r *kgo.Record) kgo.AckStatus {
			if r.Offset%10 == 0 {
				return kgo.AckRelease
			}
			return kgo.AckAccept
		}).finish(10 * waiting)
	})
	if err != nil {
		return nil, err
	}
	due, err := q.firstRetry(waiting)
	if err != nil {
		return nil, err
	}
	time.Sleep(b.Scale.LongIdle * 3 / 4) // an idle leader drops its cache of batches within 20 s
	heap, err := process.LiveHeap(broker)
	if err != nil {
		return nil, err
	}

	broker.Kill()
	killed := time.Now()
	broker = b.Launch(results.Ours, broker.Options)
	q.addr = broker.Addr
	if err := q.send(1, small, nil); err != nil {
		return nil, err
	}
	c := q.hire(1, kgo.ShareGroup(q.group), acceptJob)
	err = c.until(&c.done, 1, timeout.Load)
	works := time.Since(killed)
	if err := errors.Join(err, c.stop()); err != nil {
		return nil, err
	}
	// The stored times may be rounded up.
	if kept, err := q.firstRetry(waiting); err != nil || kept < due || kept > due+1000 {
		return nil, errors.Join(err, fmt.Errorf("the first retry was due at %d, and is now due at %d", due, kept))
	}
	return results.Values{heapPerRetry: (heap - heapBefore) / float64(waiting), results.CPUToAccept: cpu.Seconds(),
		results.LeaderWorks: works.Seconds()}, nil
}

// firstRetry returns when the first retry is due, in milliseconds. It fails unless so many jobs wait, and all others are done.
func (q jobQueue) firstRetry(waiting int) (int64, error) {
	w, err := wire.Dial(q.addr)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.group, ConfigNames: []string{"gracchus.share.status"},
	}}
	response, err := w.Ask(request)
	if err != nil {
		return 0, err
	}
	configs := response.(*kmsg.DescribeConfigsResponse).Resources[0].Configs
	var partitions []struct{ Ready, Unacknowledged, Waiting, NextRetryMS int64 }
	if len(configs) != 1 || configs[0].Value == nil || json.Unmarshal([]byte(*configs[0].Value), &partitions) != nil || len(partitions) != 1 {
		return 0, fmt.Errorf("the leader of %s does not report its status", q.topic)
	}
	p := partitions[0]
	if p.Waiting != int64(waiting) || p.Ready+p.Unacknowledged > 0 {
		return 0, fmt.Errorf("%s has the status %+v, want %d waiting jobs and no others", q.group, p, waiting)
	}
	return p.NextRetryMS, nil
}

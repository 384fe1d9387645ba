package compat

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const slowWorkers = 8

// Workers at their defaults share a backlog of jobs of 20 ms: none holds many, and no job runs twice.
func TestSlowWorkersShareABacklog(t *testing.T) {
	t.Parallel()
	for _, client := range []string{"franz", "librdkafka", "java-implicit", "java-explicit"} {
		t.Run(client, func(t *testing.T) {
			b := harness.StartGracchus(t, harness.Options{Properties: []string{
				"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
				"group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=300", "group.share.assignment.interval.ms=100",
			}})
			runCommands(t, b, "gracchus config alter group workers --add-config gracchus.prefetch=auto,share.auto.offset.reset=earliest")
			createTopic(t, b, "jobs", 1, nil)
			producer := franz(t, b)
			jobs := make([]*kgo.Record, 20_000)
			for i := range jobs {
				jobs[i] = &kgo.Record{Topic: "jobs", Value: []byte("job")}
			}
			if err := producer.ProduceSync(t.Context(), jobs...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			output := startSlowWorkers(t, b, client)
			var runs map[int]int // by offset
			var highest int
			poller.Until(t, "each worker has done 20 jobs", func() bool {
				runs = map[int]int{}
				done, busy := map[int]int{}, 0
				for line := range strings.Lines(output()) {
					var worker, offset int
					if _, err := fmt.Sscanf(line, "done %d %d", &worker, &offset); err != nil || !strings.HasSuffix(line, "\n") {
						continue
					}
					runs[offset]++
					highest = max(highest, offset)
					if done[worker]++; done[worker] == 20 {
						busy++
					}
				}
				return busy == slowWorkers
			})
			if held := highest + 1 - len(runs); held > 8*slowWorkers {
				t.Errorf("%d jobs before offset %d wait in the workers", held, highest)
			}
			for offset, n := range runs {
				if n > 1 {
					t.Errorf("job %d has run %d times", offset, n)
				}
			}
		})
	}
}

// startSlowWorkers starts the workers of a client, and returns a function that returns their output.
func startSlowWorkers(t *testing.T, b *harness.Broker, client string) (output func() string) {
	t.Helper()
	count := strconv.Itoa(slowWorkers)
	if mode, ok := strings.CutPrefix(client, "java-"); ok {
		java := harness.CompileJava(t, "clients-4", "clients/kafka4/*.java", "clients/KafkaTools.java")
		return harness.StartProcess(t, client, java.Command("SlowWorkers", b.Addr, count, mode)).Output
	}
	if client == "librdkafka" {
		return harness.StartProcess(t, client, exec.Command(harness.Fetch(t, "python"), "clients/slow_workers.py", b.Addr, count)).Output
	}
	var mu sync.Mutex
	var lines strings.Builder
	var running sync.WaitGroup
	for worker := range slowWorkers {
		consumer := franz(t, b, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		running.Go(func() {
			for t.Context().Err() == nil {
				for job := range consumer.PollFetches(t.Context()).RecordsAll() {
					time.Sleep(20 * time.Millisecond)
					mu.Lock()
					fmt.Fprintln(&lines, "done", worker, job.Offset)
					mu.Unlock()
					job.Ack(kgo.AckAccept)
				}
			}
		})
	}
	t.Cleanup(running.Wait)
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return lines.String()
	}
}

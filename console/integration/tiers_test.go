package integration

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

const tieredPartitions = 8

// startTiered returns a cluster with the topic "events". Each partition has one record, which is only in the store.
func startTiered(t *testing.T) (*cluster, *buckettest.Server) {
	const endpoint = "127.0.0.1:9000" // in the test's own network
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	c := startCluster(t, "gracchus.remote.url=s3://"+buckettest.Bucket, "rsm.config.storage.s3.endpoint.url=http://"+endpoint, "rsm.config.storage.s3.region="+buckettest.Region,
		"rsm.config.storage.aws.access.key.id="+buckettest.AccessKeyID, "rsm.config.storage.aws.secret.access.key="+buckettest.SecretAccessKey,
		"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=0", "rlmm.config.remote.log.metadata.topic.num.partitions=1")
	listener, err := c.listen(t.Context(), endpoint)
	c.must(nil, err)
	store := buckettest.New()
	t.Cleanup(store.Serve(listener))
	c.createTopic("events", tieredPartitions, map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1")})
	for p := range int32(tieredPartitions) {
		c.produce(nil, &kgo.Record{Topic: "events", Partition: p, Value: fmt.Appendf(nil, "value-%d", p)})
	}
	time.Sleep(time.Minute)
	return c, store
}

func TestTieredPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, store := startTiered(t)
		c.wants("/topics", "events Tiered In sync 8 1 8 0 B local 600 B remote", "__remote_log_metadata Internal")
		c.wants("/topic?name=events", "Remote 600 B Left to copy 0 B Local retention 1 ms Total retention 7 days", "7 OK 1 0 0 B 75 B 1 0 B")
		c.lacks("/problems", "remote")

		store.SetDelay(3 * time.Second) // too slow to read one partition after the other
		c.wants("/messages?topic=events", "value-0", "value-7")

		store.SetDelay(0)
		store.SetFault(buckettest.Away)
		c.produce(nil, &kgo.Record{Topic: "events", Value: []byte("value-8")})
		time.Sleep(time.Minute)
		const problem = "Broker 1 cannot copy segments of 1 partition, because the remote store is not available"
		c.wants("/problems", problem)
		c.wants("/topic?name=events", problem, "0 Failing 1 0 75 B 75 B 1 75 B")
		c.wants("/topics", "Problem with tiered storage")
	})
}

// A store that fails must not look like the end of the log.
func TestTieredReadsFail(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates minutes of retries for each fault")
	}
	for fault, cause := range map[buckettest.Fault]string{
		buckettest.Hang: "is not available", buckettest.Denied: "refuses access", buckettest.Missing: "is missing", buckettest.Damaged: "is damaged",
	} {
		synctest.Test(t, func(t *testing.T) {
			c, store := startTiered(t)
			store.SetFault(fault)
			for _, path := range []string{"/messages?topic=events", "/messages?topic=events&text=value", "/message?topic=events&partition=0&offset=0"} {
				if page := text(c.get(path, http.StatusServiceUnavailable)); !strings.Contains(page, "The remote store does not deliver") {
					t.Errorf("%s: %s shows %s", fault, path, page)
				}
			}
			client, err := c.connect(t.Context(), "", "", records.ReaderOptions()...)
			c.must(nil, err)
			defer client.Close()
			warnings := 0
			reader := records.Reader{Client: client, Warn: func(error) { warnings++ }}
			err = reader.Read(t.Context(), []records.Span{{Topic: "events", End: 1}}, func([]*kgo.Record) error { return nil })
			if !errors.As(err, new(*records.RemoteError)) || warnings != 1 {
				t.Errorf("%s: a reader ends with %v after %d warnings", fault, err, warnings)
			}
			c.wants("/problems", "cannot read remote segments", cause)
		})
	}
}

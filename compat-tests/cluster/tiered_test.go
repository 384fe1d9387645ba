package cluster

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// This file has what the tests of tiered storage share.

const remoteMetadataTopic = "__remote_log_metadata"

// tieredPatience limits each wait. Kafka starts slowly on a busy machine.
const tieredPatience = 2 * time.Minute

// quickTiering makes Kafka and Gracchus upload and delete segments at once.
var quickTiering = []string{
	"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=100", "log.segment.delete.delay.ms=500",
	"rlmm.config.remote.log.metadata.topic.num.partitions=3", "auto.create.topics.enable=false",
}

// smallReplicaFetches is needed with small segments, because Kafka's followers append no more than a segment at a time.
const smallReplicaFetches = "replica.fetch.max.bytes=8000"

// coldSettings returns the settings of a topic that keeps all records, and deletes local segments once they are uploaded.
func coldSettings(more ...string) []string {
	return append([]string{"remote.storage.enable=true", "retention.ms=-1", "local.retention.bytes=1"}, more...)
}

// keyPairProperties makes a key pair for the encryption of segments. It does not switch the encryption on.
func keyPairProperties(t *testing.T) []string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public, publicErr := x509.MarshalPKIXPublicKey(&key.PublicKey)
	private, privateErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(publicErr, privateErr); err != nil {
		t.Fatal(err)
	}
	properties := []string{"rsm.config.encryption.enabled=false", "rsm.config.encryption.key.pair.id=first", "rsm.config.encryption.key.pairs=first"}
	for name, block := range map[string]*pem.Block{"public": {Type: "PUBLIC KEY", Bytes: public}, "private": {Type: "PRIVATE KEY", Bytes: private}} {
		file := filepath.Join(t.TempDir(), name+".pem")
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
		properties = append(properties, fmt.Sprintf("rsm.config.encryption.key.pairs.first.%s.key.file=%s", name, file))
	}
	return properties
}

// objectFormat says how a broker uploads segments.
type objectFormat struct{ compressed, encrypted bool }

func (f objectFormat) properties() []string {
	return []string{fmt.Sprint("rsm.config.compression.enabled=", f.compressed), fmt.Sprint("rsm.config.encryption.enabled=", f.encrypted)}
}

// setSegmentSizes gives each broker its own size of segments. Remote segments then overlap after a change of leader.
func setSegmentSizes(t *testing.T, c *kgo.Client, sizes ...int) {
	t.Helper()
	for i, size := range sizes {
		change := []kadm.AlterConfig{{Name: "log.segment.bytes", Value: text(strconv.Itoa(size))}}
		upTo(tieredPatience).Until(t, fmt.Sprintf("broker %d takes a size of segments", i+1), func() bool {
			resp, err := kadm.NewClient(c).AlterBrokerConfigs(within(t, time.Minute), change, int32(i+1))
			return err == nil && resp[0].Err == nil
		})
	}
}

// The special timestamps of ListOffsets.
const (
	latestOffset        = -1
	earliestOffset      = -2
	earliestLocalOffset = -4
	latestTieredOffset  = -5
)

// listedOffset is an answer to ListOffsets.
type listedOffset struct {
	offset, timestamp int64
	epoch             int32
}

// listOffset asks the leader of a partition, and retries after retriable errors.
func listOffset(t *testing.T, c *kgo.Client, topic string, partition int32, timestamp int64) (answer listedOffset) {
	t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: partition, Timestamp: timestamp, CurrentLeaderEpoch: -1},
	}}}
	what := fmt.Sprintf("ListOffsets %d of %s", timestamp, partitionName(topic, partition))
	upTo(tieredPatience).Until(t, what+" is answered", func() bool {
		resp, err := req.RequestWith(within(t, 30*time.Second), c)
		if err != nil {
			return false
		}
		p := resp.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil && !kerr.IsRetriable(err) {
			t.Fatalf("%s: %v", what, err)
		}
		answer = listedOffset{p.Offset, p.Timestamp, p.LeaderEpoch}
		return p.ErrorCode == 0
	})
	return answer
}

// localSegments returns the base offsets of a replica's segment files, in order.
func localSegments(m *harness.Member, topic string, partition int) (bases []int64) {
	files, _ := filepath.Glob(filepath.Join(replicaDir(m, topic, partition), "*.log"))
	for _, file := range files {
		base, _ := strconv.ParseInt(strings.TrimSuffix(filepath.Base(file), ".log"), 10, 64)
		bases = append(bases, base)
	}
	return bases
}

// awaitCold waits until a replica has only its active segment, which is not the first. It returns its base offset.
func awaitCold(t *testing.T, m *harness.Member, topic string, partition int) int64 {
	t.Helper()
	var bases []int64
	what := fmt.Sprintf("broker %d (%s) has deleted the rolled segments of %s-%d", m.ID, m.Kind(), topic, partition)
	upTo(tieredPatience).Until(t, what, func() bool {
		bases = localSegments(m, topic, partition)
		return len(bases) == 1 && bases[0] > 0
	})
	return bases[0]
}

// awaitColdReplicas waits until a partition's leader has only its active segment, and no broker has an uploaded segment.
// A follower rolls at other offsets, so it must keep a rolled segment that ends within the leader's active one.
func awaitColdReplicas(t *testing.T, c *harness.Cluster, admin *kgo.Client, topic string, partition int) {
	t.Helper()
	upTo(tieredPatience).Until(t, fmt.Sprintf("all brokers have deleted the uploaded segments of %s-%d", topic, partition), func() bool {
		topics, err := kadm.NewClient(admin).ListTopics(within(t, time.Minute), topic)
		leader := int(topics[topic].Partitions[int32(partition)].Leader)
		uploaded := listOffset(t, admin, topic, int32(partition), latestTieredOffset).offset
		return err == nil && leader > 0 && !slices.ContainsFunc(c.Members, func(m *harness.Member) bool {
			bases := localSegments(m, topic, partition)
			return len(bases) == 0 || bases[0] == 0 || len(bases) > 1 && (m.ID == leader || bases[1] <= uploaded+1)
		})
	})
}

// awaitFailure waits until a broker reports that an operation fails for a topic.
func awaitFailure(t *testing.T, broker *kgo.Client, topic, operation, cause string) {
	t.Helper()
	upTo(tieredPatience).Until(t, fmt.Sprintf("%s reports a failed %s with the cause %q", topic, operation, cause), func() bool {
		return slices.ContainsFunc(topicReports[tierstatus.Partition](t.Context(), broker, topic, tierstatus.ConfigName), func(p tierstatus.Partition) bool {
			return slices.ContainsFunc(p.Failures, func(f tierstatus.Failure) bool { return f.Operation == operation && f.Cause == cause })
		})
	})
}

// deleteTopic asks until the controller has begun to delete a topic.
func deleteTopic(t *testing.T, c *kgo.Client, topic string) {
	t.Helper()
	upTo(tieredPatience).Until(t, topic+" is deleted", func() bool {
		_, err := kadm.NewClient(c).DeleteTopic(within(t, 30*time.Second), topic)
		return err == nil || errors.Is(err, kerr.UnknownTopicOrPartition)
	})
}

// bucket reads and writes the objects of a store. It fails the test after an error.
type bucket struct {
	t      *testing.T
	client *minio.Client
	name   string
}

func openBucket(t *testing.T, s harness.Store) bucket { return bucket{t, s.Client(t), s.Bucket} }

// list returns the objects whose keys have a prefix and a suffix, in order.
func (b bucket) list(prefix, suffix string) (objects []minio.ObjectInfo) {
	b.t.Helper()
	for o := range b.client.ListObjectsIter(b.t.Context(), b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			b.t.Fatalf("list %s: %v", prefix, o.Err)
		}
		if strings.HasSuffix(o.Key, suffix) {
			objects = append(objects, o)
		}
	}
	return objects
}

func (b bucket) get(key string) (content []byte) {
	b.t.Helper()
	object, err := b.client.GetObject(b.t.Context(), b.name, key, minio.GetObjectOptions{})
	if err == nil {
		defer object.Close()
		content, err = io.ReadAll(object)
	}
	if err != nil {
		b.t.Fatalf("get %s: %v", key, err)
	}
	return content
}

func (b bucket) put(key string, content []byte) {
	b.t.Helper()
	if _, err := b.client.PutObject(b.t.Context(), b.name, key, bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{}); err != nil {
		b.t.Fatalf("put %s: %v", key, err)
	}
}

// awaitNone waits until no key has the prefix.
func (b bucket) awaitNone(prefix string) {
	b.t.Helper()
	poll.Within(tieredPatience).Every(200*time.Millisecond).UntilNil(b.t, "the objects are deleted", func() error {
		if left := b.list(prefix, ""); len(left) > 0 {
			return fmt.Errorf("%d objects are left, such as %s", len(left), left[0].Key)
		}
		return nil
	})
}

// manifest has the fields of a segment's manifest that the tests need.
type manifest struct {
	key         string // without the suffix
	Compression bool
	Encryption  *struct{}
	Segment     struct {
		StartOffset, EndOffset int64
		BrokerID               int
		SegmentLeaderEpochs    map[int32]int64
	} `json:"remoteLogSegmentMetadata"`
}

func (m manifest) format() objectFormat { return objectFormat{m.Compression, m.Encryption != nil} }

// manifests returns the manifests whose keys have a prefix, by partition and start offset.
func (b bucket) manifests(prefix string) (all []manifest) {
	b.t.Helper()
	const suffix = ".rsm-manifest"
	for _, o := range b.list(prefix, suffix) {
		m := manifest{key: strings.TrimSuffix(o.Key, suffix)}
		if err := json.Unmarshal(b.get(o.Key), &m); err != nil {
			b.t.Fatalf("%s: %v", o.Key, err)
		}
		all = append(all, m)
	}
	return all
}

package cli

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/topic"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// useTieredBroker starts a broker that uploads and removes segments at once.
func useTieredBroker(t *testing.T, properties ...string) {
	t.Helper()
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	useRealBroker(t, append(properties, "remote.log.manager.task.interval.ms=20", "log.retention.check.interval.ms=20", "log.initial.task.delay.ms=0",
		"rlmm.config.remote.log.metadata.topic.num.partitions=1", "remote.fetch.max.wait.ms=20")...)
}

// doctorWithoutDiskAdvice returns the output of doctor. It removes the mention of tiered topics from the advice that
// every cluster gets if the machine's disk is almost full.
func doctorWithoutDiskAdvice(t *testing.T, flags ...string) string {
	t.Helper()
	return strings.ReplaceAll(run(t, "", append([]string{"doctor"}, flags...)...).out, "enlarge the disk. For tiered topics,", "")
}

const remoteLines = "a\nb\nc\n"

// fillRemoteTopics creates topics whose records are only in the remote store.
func fillRemoteTopics(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		succeedLine(t, "", "topic create --tiered --local-retention 1ms "+name)
		succeed(t, remoteLines, "produce", name)
	}
	for _, name := range names {
		awaitOutput(t, name+"\t0\t1\t1\t1\t0\t3\t3\t2\t0\t", "topic", "describe", name)
	}
}

func TestTieredFlagsWithoutStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeedLine(t, "", "topic create plain")
		refused(t, exit.Failed, "gracchus.remote.url", "topic", "create", "t", "--tiered")
		refused(t, exit.Failed, "gracchus.remote.url", "topic", "alter", "plain", "--tiered")
		for line, message := range map[string]string{
			"create t --local-retention 1h":                          "needs --tiered",
			"alter t --local-retention 1h":                           "needs --tiered",
			"create t --tiered --local-retention -1h":                "--local-retention",
			"create t --tiered --config remote.storage.enable=false": "contradicts",
			"alter t --tiered=false":                                 "cannot be switched off",
			"alter t --tiered --partitions 2":                        "cannot be combined",
			"alter __remote_log_metadata --partitions 60":            "must keep its number",
		} {
			refused(t, exit.Usage, message, strings.Fields("topic "+line)...)
		}
		if out := mustRun(t, "topic", "describe", "--json") + doctorWithoutDiskAdvice(t); strings.Contains(out, "tiered") {
			t.Errorf("a cluster without tiering mentions it: %s", out)
		}
	})
}

func TestTieredTopicsInFolder(t *testing.T) {
	useTieredBroker(t, "gracchus.remote.url=file://"+t.TempDir())
	if out := doctorWithoutDiskAdvice(t, "--json"); strings.Contains(out, "tiered") || strings.Contains(out, "remote") {
		t.Errorf("a new broker has a finding: %s", out)
	}
	refused(t, exit.Failed, "raise the total with --config retention.ms", "topic", "create", "t", "--tiered", "--local-retention", "8d")
	refused(t, exit.Failed, "cleanup.policy=delete", "topic", "create", "t", "--tiered", "--config", "cleanup.policy=compact")
	wantParts(t, succeedLine(t, "", "topic create t --tiered --local-retention 1h").out, "local retention: 1 h total retention: 7 days", "retention.ms=-1")
	succeedLine(t, "", "topic create old plain --config retention.ms=-1")
	wantParts(t, succeedLine(t, "", "topic alter old --tiered").out, "the disks keep all records", "total retention: unlimited")
	wantParts(t, succeedLine(t, "", "topic alter old --tiered --local-retention 30d").out, "local retention: 30 days total retention")

	fillRemoteTopics(t, "events")
	expect(t, "plain\t0\t1\t1\t1\t0\t0\n", "", "topic", "describe", "plain")
	got := decode[[]topic.Described](t, "topic", "describe", "events", "--json")[0]
	if p := got.Partitions[0].Tiered; got.Tiered.Local.MS != 1 || p.State != "ok" || *p.RemoteBytes == 0 || *p.BehindBytes != 0 {
		t.Errorf("as JSON: %+v, %+v", got.Tiered, p)
	}
	awaitOutput(t, "ok       3 tiered topics have 0 B on the leaders' disks", "doctor")

	const metadata = remoteconfig.MetadataTopicName
	expect(t, "events\nold\nplain\nt\n", "", "topic", "list", "-q", "--exclude-internal")
	for _, line := range []string{"topic delete", "topic trim --empty --execute", "topic alter --tiered", "produce"} {
		refused(t, exit.Failed, "belongs to the brokers", append(strings.Fields(line), metadata)...)
	}
	succeed(t, "", "config", "alter", "topic", metadata, "--add-config", "retention.ms=3600000")
	awaitOutput(t, "tiered-metadata-retention", "doctor", "--json")
	succeed(t, "", "config", "alter", "topic", metadata, "--add-config", "retention.ms=-1,retention.bytes=-1")
	awaitOutput(t, "ok       3 tiered topics", "doctor")
}

func TestTieredTopicsInFaultyStore(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a slow store")
	}
	store := buckettest.Start(t)
	useTieredBroker(t, "gracchus.remote.url=s3://"+buckettest.Bucket, "rsm.config.storage.s3.endpoint.url="+store.Endpoint(), "rsm.config.storage.s3.region="+buckettest.Region,
		"rsm.config.storage.aws.access.key.id="+buckettest.AccessKeyID, "rsm.config.storage.aws.secret.access.key="+buckettest.SecretAccessKey)
	shortenQuiet(t)
	fillRemoteTopics(t, "all", "last", "since", "group", "queue", "denied")

	store.SetDelay(600 * time.Millisecond) // longer than a fetch waits
	var reading sync.WaitGroup
	for _, line := range []string{"all", "last --last 3", "since --since 1h", "group --group g", "queue --queue q"} {
		reading.Go(func() { expect(t, remoteLines, "", strings.Fields("consume --exit "+line)...) })
	}
	reading.Wait()

	store.SetDelay(0)
	store.SetFault(buckettest.Denied)
	ended := make(chan result, 1)
	go func() { ended <- run(t, "", "consume", "denied", "--exit") }()
	awaitOutput(t, "cannot read remote segments of 1 partition, because the remote store refuses access", "topic", "describe", "denied")
	if got := run(t, "", "doctor", "--json"); got.code != exit.Failures || !strings.Contains(got.out, "tiered-store-denied") || strings.Contains(got.out, buckettest.SecretAccessKey) {
		t.Errorf("doctor: %+v", got)
	}
	refused(t, exit.Failed, "the errors of its store", "consume", "denied", "--exit", "--since", "1h")
	store.SetFault(buckettest.None)
	if got := awaitEnd(t, ended); got.code != 0 || got.out != remoteLines {
		t.Errorf("consume during an outage: %+v", got)
	}
}

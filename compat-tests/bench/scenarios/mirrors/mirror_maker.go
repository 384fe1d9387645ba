package mirrors

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const mirrorMakerSettings = `clusters=%s
target.bootstrap.servers=%s
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
emit.heartbeats.enabled=false
sync.topic.acls.enabled=false
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
offset.storage.partitions=1
status.storage.partitions=1
`

// flowSettings let MirrorMaker fetch as much as a mirror does. With -1, the kernel sizes a socket buffer.
const flowSettings = `%[1]s.bootstrap.servers=%[2]s
%[1]s.consumer.max.partition.fetch.bytes=8388608
%[1]s.consumer.max.poll.records=10000
%[1]s.consumer.receive.buffer.bytes=-1
%[1]s->target.enabled=true
%[1]s->target.topics=%[3]s
%[1]s->target.offset.lag.max=10000
%[1]s->target.producer.override.compression.type=lz4
%[1]s->target.producer.override.batch.size=524288
%[1]s->target.producer.override.linger.ms=%[4]d
%[1]s->target.producer.override.send.buffer.bytes=-1
`

// startMirrorMaker starts one process for all flows. It does not wait until they copy.
func startMirrorMaker(b *runner.Bench, target string, flows []flow) *harness.Process {
	clusters, settings := []string{"target"}, ""
	for _, f := range flows {
		clusters = append(clusters, f.name)
		settings += fmt.Sprintf(flowSettings, f.name, f.source, f.pattern(), f.linger.Milliseconds())
	}
	settings += fmt.Sprintf(mirrorMakerSettings, strings.Join(clusters, ","), target)
	return harness.StartProcess(b, results.MirrorMaker, exec.Command("java", append(strings.Fields(runner.JavaOptions(2)),
		"-XX:+UseG1GC", "-Dgracchus.log.level=WARN",
		"-Dlog4j.configuration=file:"+filepath.Join(harness.Repository(), "scripts", "lib", "log4j.properties"),
		"-cp", filepath.Join(harness.Fetch(b, "mirror-maker"), "*"), "org.apache.kafka.connect.mirror.MirrorMaker",
		runner.WriteFile(b, b.TempDir(), "mm2.properties", settings), "--clusters", "target")...))
}

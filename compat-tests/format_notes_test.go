package compat

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The archives of format 18 in the folder mirrorFormats have what the formats 11 and 13 to 15 add to mirrors. Commit 4a4810df wrote
// them. They have two clusters:
//
//   - "standby" has the mirror "main" with the note rules=earlier, and with a retention that would delete its copy "old" at once.
//   - "main" has the mirror "standby" with the note acls=paused. Its own retention keeps what the source has deleted of the topic
//     "kept". The topic "switched" is promoted, "drilled" is in a drill, and "cut" has lost its tail. It has copied a group and a queue.
//
// To record archives, run TestDataOfMirrorNotes. Set GRACCHUS_BINARY to the binary of that release and RECORD_FORMAT to 18.
func TestDataOfMirrorNotes(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"stopped", "killed"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			format := harness.FromEnvironment(t, "RECORD_FORMAT", 0)
			if format > 0 {
				recordMirrorNotes(t, format, state == "killed")
			}
			dir := unpackFormat(t, filepath.Join(mirrorFormats, "18-"+state+".tar.gz"))
			checkContentOfNotes(t, dir)
			sources := t.TempDir()
			p := mirrorPair{t: t, main: startMirrorSite(t, harness.Binary(t), dir, "main", sources)}
			p.checkLostTail()
			p.standby = startMirrorSite(t, harness.Binary(t), dir, "standby", sources)
			p.checkEarlierRules()
			p.checkCopies()
			p.endDrill()
			p.stop()
			p = startMirrorPair(t, dir) // the data as the current version has left it
			p.checkEarlierRules()
			p.checkCopies()
			checkTopic(t, p.main, "drilled", 1, formatRecords)
			p.stop()
		})
	}
}

func recordMirrorNotes(t *testing.T, format int, killed bool) {
	dir := t.TempDir()
	p := startMirrorPair(t, dir)
	p.recordEarlierRules()
	p.recordCopies()
	runCommands(t, p.standby, "gracchus topic trim kept --empty --execute")
	runCommands(t, p.main, `gracchus mirror failover standby --yes --topics switched
		gracchus mirror drill begin standby --yes --topics drilled`)
	produce(t, franz(t, p.main), "drilled", 1, formatRecords, 2*formatRecords)
	end := func(b *harness.Broker) {
		if killed {
			b.Kill()
		} else {
			b.StopCleanly(t)
		}
	}
	end(p.standby)
	losePower(t, p.main, "cut")
	p.main = startMirrorSite(t, harness.Binary(t), dir, "main", t.TempDir()) // without its source
	p.checkLostTail()
	end(p.main)
	packFormat(t, dir, mirrorFormats, format, killed)
}

func (p mirrorPair) recordEarlierRules() {
	createTopic(p.t, p.main, "old", 1, nil)
	produce(p.t, franz(p.t, p.main), "old", 1, 0, formatRecords)
	runCommands(p.t, p.standby, `gracchus mirror create main --yes --topics old
		gracchus config alter broker --default --add-config gracchus.note.mirror.main.rules=earlier
		gracchus mirror create main --yes --topics old --config retention.ms=1000 --config retention.bytes=1`)
	awaitOutput(p.t, p.standby, "topic list", "old")
	checkTopic(p.t, p.standby, "old", 1, formatRecords)
}

func (p mirrorPair) recordCopies() {
	t := p.t
	topics := []string{"kept", "switched", "drilled", "cut"}
	client := franz(t, p.standby)
	for _, topic := range topics {
		createTopic(t, p.standby, topic, 1, nil)
		produce(t, client, topic, 1, 0, keptRecords) // so a batch begins where "cut" is cut
		produce(t, client, topic, 1, keptRecords, formatRecords)
	}
	startAtEarliest(t.Context(), t, client, "workers")
	runCommands(t, p.standby, fmt.Sprintf(`gracchus consume drilled --group readers --from-beginning --max-messages %[1]d
		gracchus consume drilled --queue workers --max-messages %[1]d`, formatCommit))
	const century = "retention.ms=3153600000000"
	runCommands(t, p.main, fmt.Sprintf("gracchus mirror create standby --yes --acls --config %s --topics '%s'", century, strings.Join(topics, "|")))
	for _, topic := range topics {
		awaitOutput(p.t, p.main, "topic list", topic)
		checkTopic(t, p.main, topic, 1, formatRecords)
	}
	p.allow("User:stored")
	p.awaitCopiedGroups()
}

func (p mirrorPair) awaitCopiedGroups() {
	for _, group := range []string{"readers", "workers"} {
		awaitOutput(p.t, p.main, "group describe --json "+group, fmt.Sprintf(`"lag": %d,`, formatRecords-formatCommit))
	}
}

func checkContentOfNotes(t *testing.T, dir string) {
	main := filepath.Join(dir, "main", "logs")
	standby := filepath.Join(dir, "standby", "logs")
	expectZnodes(t, standby, []storedZnode{
		{"/config/brokers/<default>", `"gracchus.note.mirror.main.rules":"earlier"`},
		{"/config/brokers/<default>", `\.main\.config\.retention\.ms":"1000"`},
		{"/config/brokers/<default>", `\.main\.config\.retention\.bytes":"1"`},
		{"/brokers/gracchus_mirror_rules", `^$`},
	})
	expectZnodes(t, main, []storedZnode{
		{"/config/brokers/<default>", `"gracchus.note.mirror.standby.acls":"paused"`},
		{"/config/brokers/<default>", `\.standby\.config\.retention\.ms":"\d+"`},
		{"/config/topics/switched", `"gracchus.mirror.state":"promoted"`},
		{"/config/topics/drilled", `"gracchus.mirror.state":"drill"`},
		{"/config/topics/cut", `"gracchus.mirror.lost":"0:\d+:\d+:\d+:power-failure"`},
	})
	doubts := filepath.Join(standby, "gracchus-log-doubts.json")
	expectStored(t, doubts, storedFile(t, doubts), `"format":14`)
	var groups []byte
	for _, segment := range storedFiles(t, filepath.Join(main, "__consumer_offsets-*", "*.log")) {
		groups = append(groups, storedFile(t, segment)...)
	}
	for version, key := range map[int]string{10000: "\x27\x10\x00\x07readers", 10001: "\x27\x11\x00\x07workers"} {
		if !bytes.Contains(groups, []byte(key)) {
			t.Errorf("the archive has no copy of a group with the key version %d", version)
		}
	}
}

// checkLostTail needs the source to be away. A consumer that has read the lost records must wait for them, and not begin anew.
func (p mirrorPair) checkLostTail() {
	client := franz(p.t, p.main)
	readPartition(within(p.t, time.Minute), p.t, p.main, "cut", 0, keptRecords)
	topics, err := kadm.NewClient(client).ListTopics(p.t.Context(), "cut")
	if err != nil {
		p.t.Fatal(err)
	}
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = formatRecords
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "cut", TopicID: topics["cut"].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	resp, err := req.RequestWith(p.t.Context(), client.SeedBrokers()[0])
	if err != nil {
		p.t.Fatal(err)
	}
	expectError(p.t, "a fetch in the lost tail", kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode), kerr.OffsetNotAvailable)
}

// checkEarlierRules checks that the mirror goes on, and that its retention deletes nothing, although all records are years old.
func (p mirrorPair) checkEarlierRules() {
	mark := fmt.Sprint(time.Now().UnixMilli())
	runCommands(p.t, p.main, "gracchus config alter topic old --add-config delete.retention.ms="+mark)
	awaitOutput(p.t, p.standby, "config describe topic old", mark) // so the copy has the settings that the mirror gives it now
	p.awaitRetention(p.standby)
	checkTopic(p.t, p.standby, "old", 1, formatRecords)
}

func (p mirrorPair) checkCopies() {
	checkTopic(p.t, p.main, "cut", 1, formatRecords)
	checkTopic(p.t, p.main, "switched", 1, formatRecords)
	p.awaitRetention(p.main)
	checkTopic(p.t, p.main, "kept", 1, formatRecords)
	awaitOutput(p.t, p.main, "mirror describe standby --json", `"aclsPaused": true`)
	awaitOutput(p.t, p.main, "acl list", "User:stored")
}

// awaitRetention waits for two rounds of retention. So one has seen all logs since the call.
func (p mirrorPair) awaitRetention(b *harness.Broker) {
	for range 2 {
		topic := fmt.Sprint("expiring-", time.Now().UnixNano())
		createTopic(p.t, b, topic, 1, map[string]string{"retention.ms": "1000"})
		produce(p.t, franz(p.t, b), topic, 1, 0, 1)
		awaitOutput(p.t, b, "topic describe --json "+topic, `"startOffset": 1,`)
	}
}

// endDrill discards the records of the drill, and what the groups have read of them.
func (p mirrorPair) endDrill() {
	checkTopic(p.t, p.main, "drilled", 1, 2*formatRecords)
	mustProduce(p.t, franz(p.t, p.main), &kgo.Record{Topic: "drilled"})
	runCommands(p.t, p.main, `gracchus group reset-offsets readers --topic drilled --to-latest --execute
		gracchus mirror drill end standby --yes`)
	p.awaitCopiedGroups()
}

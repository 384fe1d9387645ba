package compat

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file checks that an archive of format_cluster_test.go has the rows of docs/design/stored-formats.md.

// trailer matches the checksum at the end of a text.
const trailer = `[ \t]{32}\n$`

func (c *storedCluster) checkContent() {
	c.checkStoredFiles()
	c.checkStoredZnodes()
	c.checkStoredBatches()
	c.checkStoredTransactionFlags()
	c.checkStoredSnapshot()
}

// files returns the files of a broker that match a pattern. There must be one.
func (c *storedCluster) files(id int, pattern string) []string {
	c.t.Helper()
	return storedFiles(c.t, c.path(id, pattern))
}

// content returns the bytes of those files.
func (c *storedCluster) content(id int, pattern string) (all []byte) {
	c.t.Helper()
	for _, file := range c.files(id, pattern) {
		all = append(all, storedFile(c.t, file)...)
	}
	return all
}

func (c *storedCluster) checkStoredFiles() {
	type file struct {
		broker        int
		name, pattern string
	}
	files := []file{
		{1, "gracchus-log-doubts.json", `"format":14,"lock":"[^"]+","rebooted":\{[^}]*"rebooted":\[0\]`},
		{1, "gracchus-log-doubts.json", `"limits":\{.*"rebooted":\{"0":\d+\}.*"directories":1\}` + trailer},
		{2, "gracchus-log-doubts.json", `"short":\{[^}]*"outdated":\[0\]`},
		{2, "gracchus-log-doubts.json", `"outdated":\{[^}]*"outdated":\[0\]`},
		{2, "gracchus-log-doubts.json", `"missing":\{"missing":\[0\]`},
		{2, "gracchus-aside.unclean-0.*.log", "given-up"},
		{1, "recovery-point-offset-checkpoint", trailer},
		{1, "log-start-offset-checkpoint", trailer},
		{1, "replication-offset-checkpoint", trailer},
		{1, "cleaner-offset-checkpoint", trailer},
		{1, "gracchus-meta-copy", `(?s)broker.id=1.*` + trailer},
		{1, "gracchus-generation", `^\w+ \d+` + trailer},
		{1, "gracchus-scrub.json", `"crc32":\d+,"state":.*"requests":.*"unchecked".*"damage":.*"incidents":`},
		{1, "damaged-0/gracchus-damage.json", `"kind":"batches"`},
		{1, "gracchus-damaged.skipped-0.*.log", `key-10`},
		{1, "holes-0/gracchus-holes", `^[1-9]\d*\n$`},
		{1, "holes-0/00000000000000000000.index", `[^\x00]`}, // the segment is too small for ordinary entries
	}
	if c.killed {
		// The header counts the entries of the first write. That of the topic "busy" is a later one.
		files = append(files, file{1, "gracchus-offset-limits", `(?m)[ \t]{32}\nbusy 0 \d+[ \t]{32}$`})
	}
	for _, f := range files {
		expectStored(c.t, c.path(f.broker, f.name), c.content(f.broker, f.name), f.pattern)
	}
}

func (c *storedCluster) checkStoredZnodes() {
	expectZnodes(c.t, c.path(1, ""), []storedZnode{
		{"/brokers/topics/outdated/partitions/0/state", `"gracchus_elr":\[3\]`},
		{"/brokers/topics/unclean/partitions/0/state", `"gracchus_after_unclean":true,"gracchus_earlier_unclean":1`},
		{"/brokers/topics/unclean/partitions/0/state", `"gracchus_departures":\[\d`},
		{"/gracchus_admissions", `"brokers":\{"\d.*"since":\d`},
		{"/gracchus_losses/*", `"power-failure"`},
		{"/gracchus_losses/*", `"unclean-election"`},
		{"/gracchus_losses/*", `"damaged-log"`},
		{"/gracchus_losses/*", `"writer"`},
		{"/gracchus_generations/4", `"directories":\{"\w+":\d+\}`},
		{"/gracchus_faults", `"topic":"faulty".*"hits":1`},
		{"/config/brokers/<default>", `"gracchus.topic.rule.keep.topics":"protected\|deleted"`},
		{"/admin/delete_topics/deleted", `^\{"version":1,"checked":true\}$`},
	})
	c.files(3, "deleted-0")
}

// mustSyncSequence is the base sequence of a batch without a producer that each replica syncs.
const mustSyncSequence = 1

func isGap(b kmsg.RecordBatch) bool {
	return b.ProducerID == -1 && b.NumRecords == 0 && b.MaxTimestamp < 0 && b.LastOffsetDelta > 0
}

func isSynced(b kmsg.RecordBatch) bool {
	return b.ProducerID == -1 && b.FirstSequence == mustSyncSequence
}

func isSyncPoint(b kmsg.RecordBatch) bool { return isSynced(b) && b.NumRecords == 0 }

func isSyncedRecord(b kmsg.RecordBatch) bool { return isSynced(b) && b.NumRecords > 0 }

// hasReceipts looks for the header "r" in the state of a relay partition.
func hasReceipts(b kmsg.RecordBatch) bool {
	const control = 0x20
	var r kmsg.Record
	if b.Attributes&control == 0 || r.ReadFrom(b.Records) != nil {
		return false
	}
	return slices.ContainsFunc(r.Headers, func(h kmsg.Header) bool { return h.Key == "r" })
}

// hasBatch searches partition 0 of a topic.
func (c *storedCluster) hasBatch(id int, topic string, matches func(kmsg.RecordBatch) bool) bool {
	return slices.ContainsFunc(c.files(id, filepath.Join(topic+"-0", "*.log")), func(segment string) bool {
		return slices.ContainsFunc(storedBatches(c.t, segment), matches)
	})
}

func (c *storedCluster) checkStoredBatches() {
	for _, want := range []struct {
		broker      int
		topic, what string
		matches     func(kmsg.RecordBatch) bool
	}{
		{1, "cut", "gap", isGap},
		{1, "cut", "sync point", isSyncPoint},
		{3, "unclean", "gap", isGap},
		{1, "__transaction_state", "gap", isGap},
		{1, "__transaction_state", "synced record", isSyncedRecord},
		{1, "orders.in", "gap", isGap},
		{1, "orders.in", "receipts", hasReceipts},
	} {
		if !c.hasBatch(want.broker, want.topic, want.matches) {
			c.t.Errorf("the archive has no %s in the topic %s", want.what, want.topic)
		}
	}
}

func (c *storedCluster) checkStoredTransactionFlags() {
	field := []byte{0x90, 0x4e, 1} // the tag 10000, and the size of the flags
	log := c.content(1, "__transaction_state-0/*.log")
	for name, flag := range map[string]byte{"durable": 1, "must abort": 2, "outdated": 4, "precedes a gap": 8} {
		hasFlag := func(after []byte) bool { return after[0]&flag != 0 }
		if !slices.ContainsFunc(bytes.Split(log, field)[1:], hasFlag) {
			c.t.Errorf("no transaction in the archive has the flag %q", name)
		}
	}
}

func (c *storedCluster) checkStoredSnapshot() {
	const headerBytes, entryBytes = 10, 46
	for _, file := range c.files(1, "cut-0/*.snapshot") {
		for entry := range slices.Chunk(storedFile(c.t, file)[headerBytes:], entryBytes) {
			if producer := int64(binary.BigEndian.Uint64(entry)); producer == -1 {
				return
			}
		}
	}
	c.t.Error("no producer snapshot in the archive has the entry for a gap")
}

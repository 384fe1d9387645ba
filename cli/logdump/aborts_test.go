package logdump

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const lacksEntry = "so consumers with read_committed get"

// copyWithAborts copies a log of Kafka. It returns the path of its last segment without the suffix, and the
// entries of its index of aborted transactions.
func copyWithAborts(t *testing.T) (stem string, entries []byte) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(kafkaPartition)); err != nil {
		t.Fatal(err)
	}
	stem = filepath.Join(dir, "00000000000000000038")
	entries, err := os.ReadFile(stem + ".txnindex")
	if err != nil {
		t.Fatal(err)
	}
	return stem, entries
}

func TestIndexThatLacksAnAbortedTransaction(t *testing.T) {
	stem, entries := copyWithAborts(t)
	otherProducer, laterStart := slices.Clone(entries), slices.Clone(entries)
	otherProducer[9]++
	laterStart[17]++
	for name, content := range map[string][]byte{
		"empty": nil, "without the last entry": entries[:len(entries)-abortedEntrySize], "zeros": make([]byte, len(entries)),
		"another producer": otherProducer, "a later start": laterStart,
	} {
		write(t, stem+".txnindex", content)
		for _, path := range []string{filepath.Dir(stem), stem + ".log", stem + ".txnindex"} {
			if totals, lines := dump(t, Dump{}, path); totals.Damaged != 1 || !has(lines, "38.txnindex", lacksEntry) {
				t.Errorf("%s, %s: %q", name, filepath.Base(path), lines)
			}
		}
	}
}

// A broker writes the marker first, and then the entry.
func TestEntryThatABrokerIsWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stem, entries := copyWithAborts(t)
		if err := os.Remove(filepath.Join(filepath.Dir(stem), "00000000000000000049.snapshot")); err != nil {
			t.Fatal(err)
		}
		write(t, stem+".txnindex", nil)
		if _, lines := dump(t, Dump{}, stem+".log"); !has(lines, lacksEntry) {
			t.Errorf("an entry that never comes: %q", lines)
		}
		time.AfterFunc(time.Millisecond, func() { write(t, stem+".txnindex", entries) })
		if _, lines := dump(t, Dump{}, stem+".log"); len(lines) > 0 {
			t.Errorf("an entry that comes: %q", lines)
		}
	})
}

func TestIndexThatCompactionIsReplacing(t *testing.T) {
	stem, entries := copyWithAborts(t)
	write(t, stem+".txnindex", nil)
	write(t, stem+".txnindex.swap", entries)
	if _, lines := dump(t, Dump{}, stem+".log"); len(lines) > 0 {
		t.Errorf("%q", lines)
	}
}

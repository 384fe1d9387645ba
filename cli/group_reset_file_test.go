package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// useTwoPartitions creates the topic t with three records in each of its two partitions.
func useTwoPartitions(t *testing.T) {
	t.Helper()
	useBroker(t)
	succeedLine(t, "", "topic create t --partitions 2")
	succeedLine(t, "a\nb\nc\n", "produce t --partition 0")
	succeedLine(t, "a\nb\nc\n", "produce t --partition 1")
}

// expectOffsets compares the offsets of group g in the two partitions of t. A missing offset is "-".
func expectOffsets(t *testing.T, want string) {
	t.Helper()
	var got []string
	for line := range strings.Lines(succeedLine(t, "", "group reset-offsets g --topic t --to-current").out) {
		got = append(got, strings.Split(line, "\t")[2])
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("the offsets are %q, want %q", got, want)
	}
}

func TestUndoReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useTwoPartitions(t)
		const fromStdin = "group reset-offsets g --from-file - "
		creation := succeedLine(t, "", "group reset-offsets g --topic t:0 --to-offset 1 --execute --json").out
		const reset = "group reset-offsets g --topic t --to-latest --json"
		dryRun := succeedLine(t, "", reset).out
		succeedLine(t, dryRun, fromStdin+"--execute").tells(t, 0, "no offset changes")
		expect(t, dryRun, "", strings.Fields(reset+" --execute")...)

		succeedLine(t, dryRun, fromStdin)
		expectOffsets(t, "3 3")
		undo := succeedLine(t, dryRun, fromStdin+"--execute --json").out
		expectOffsets(t, "1 -")
		succeedLine(t, undo, fromStdin+"--execute")
		expectOffsets(t, "3 3")

		deletion := succeedLine(t, "", "group delete-offsets g --topic t --json").out
		succeedLine(t, deletion, fromStdin+"--execute")
		expectOffsets(t, "3 3")
		succeedLine(t, creation, fromStdin+"--execute")
		expectOffsets(t, "- 3")
		run(t, creation, "group", "reset-offsets", "h", "--from-file", "-").tells(t, exit.Usage, `none of group "h"`)
	})
}

func TestUndoWithoutTheRightToDeleteChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useOpenCluster(t)
		succeedLine(t, "", "topic create t --partitions 2")
		succeedLine(t, "a\nb\nc\n", "produce t --partition 0")
		succeedLine(t, "", "group reset-offsets g --topic t:0 --to-offset 1 --execute")
		undo := succeedLine(t, "", "group reset-offsets g --topic t --to-latest --execute --json").out
		succeedLine(t, "", "acl add --allow-principal User:me --group g --operation Read --yes")
		run(t, undo, "group", "reset-offsets", "g", "--from-file", "-", "--execute").tells(t, exit.Denied, "needs the right Delete on group g")
		expectOffsets(t, "3 0")
	})
}

func TestUndoResetOfQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useTwoPartitions(t)
		succeedLine(t, "", "group create-queue g --topic jobs")
		const fromStdin = "group reset-offsets g --from-file - --execute"
		first := succeedLine(t, "", "group reset-offsets g --topic t --to-offset 1 --execute --json").out
		second := succeedLine(t, "", "group reset-offsets g --topic t --to-latest --execute --json").out
		succeedLine(t, second, fromStdin)
		expectOffsets(t, "1 1")
		succeedLine(t, `{"topic": "t", "partition": 1, "offset": null}`, fromStdin).tells(t, 0, "keeps its present offset in t:1 (line 1)")
		expectOffsets(t, "1 1")
		succeedLine(t, first, fromStdin)
		expectOffsets(t, "- -")
	})
}

func TestResetFromFileWithMistakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useTwoPartitions(t)
		reset := func(content string, flags ...string) result {
			return run(t, "", append([]string{"group", "reset-offsets", "g", "--execute", "--from-file", toolFile(t, content)}, flags...)...)
		}
		reset("g,t,0,1\nh,t,0,2\ng,t,1,99\n").tells(t, 0, `also has offsets of "h"`, "99 in line 3 becomes 3", "there was no group g")
		reset("t,0,2\nt,7,0\n").tells(t, exit.NotFound, "line 2: topic t has no partition 7")
		reset("t,0,2\n\ngone,0,0\n").tells(t, exit.NotFound, "line 3: ", "gone")
		reset("t,0,2\nt,1,1.2E+10\n").tells(t, exit.Usage, "line 2: ")
		reset("t,0,2\n", "--topic", "t").tells(t, exit.Usage, "only one of --topic, --from-file")
		reset("t,0,2\n", "--to-latest").tells(t, exit.Usage, "only one of --to-latest, --from-file")
		refused(t, exit.NotFound, "there is no file", "group", "reset-offsets", "g", "--from-file", "missing")
		expectOffsets(t, "1 3")
	})
}

func TestKafkaResetReadsItsExport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useTwoPartitions(t)
		const odd = `# a, "b" `
		for _, name := range []string{"g", odd} {
			succeed(t, "", "group", "reset-offsets", name, "--topic", "t", "--to-offset", "1", "--execute")
		}
		const reset = "kafka-consumer-groups --reset-offsets --all-groups --export "
		saved := succeed(t, "", kafkaTool(reset+"--all-topics --to-current")...).out
		succeed(t, "", kafkaTool(reset+"--all-topics --to-latest --execute")...)
		refused(t, exit.Failed, "line 6", kafkaTool(reset+"--execute --from-file "+toolFile(t, saved+"g,t,7,0\n"))...)
		expectOffsets(t, "3 3")
		refused(t, exit.Failed, "no offsets of these groups", kafkaTool(reset+"--from-file "+toolFile(t, "h,t,0,0\n"))...)
		expect(t, saved, "", kafkaTool(reset+"--execute --from-file "+toolFile(t, saved))...)
		expectOffsets(t, "1 1")
	})
}

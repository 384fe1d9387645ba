package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Each archive in this folder has what the data formats 10 and 15 to 18 add. Commit 4a4810df wrote them. They have the log directories
// "1" to "4" of a cluster, whose ZooKeeper is in broker 1. The brokers 3 and 4 had left before the others stopped or were killed.
// format_cluster_record_test.go tells the cluster's history, and format_cluster_content_test.go lists what that has left on the disks.
//
// To record archives, run TestDataOfClusterFormats. Set GRACCHUS_BINARY to the binary of that release and RECORD_FORMAT to 18.
const clusterFormats = formats + "/cluster"

// storedCluster is the cluster of an archive.
type storedCluster struct {
	t         *testing.T
	dir       string
	killed    bool // the archive is one after kill -9
	zookeeper string
	brokers   map[int]*harness.Broker // the latest processes
}

func newStoredCluster(t *testing.T, dir string, killed bool) *storedCluster {
	zookeeper := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	return &storedCluster{t: t, dir: dir, killed: killed, zookeeper: zookeeper, brokers: map[int]*harness.Broker{}}
}

// path returns a file in the log directory of a broker.
func (c *storedCluster) path(id int, name string) string {
	return filepath.Join(c.dir, strconv.Itoa(id), name)
}

func (c *storedCluster) start(ids ...int) {
	for _, id := range ids {
		o := formatOptions(c.path(id, ""), 1) // without a remote store
		o.Properties = append(o.Properties, fmt.Sprint("broker.id=", id), "log.retention.ms=-1", "log.cleaner.backoff.ms=200",
			"transaction.state.log.num.partitions=1", "gracchus.faults.enable=true", "gracchus.shutdown.linger.ms=0",
			"gracchus.failover.timeout.ms=10000", "controlled.shutdown.max.retries=1")
		if id == 1 {
			o.Properties = append(o.Properties, "gracchus.zookeeper.listen="+c.zookeeper)
		} else {
			o.ZooKeeper = c.zookeeper
		}
		c.brokers[id] = harness.StartGracchus(c.t, o)
	}
}

func (c *storedCluster) stop(ids ...int) {
	for _, id := range ids {
		c.brokers[id].StopCleanly(c.t)
	}
}

func (c *storedCluster) client(opts ...kgo.Opt) *kgo.Client {
	return franz(c.t, c.brokers[1], opts...)
}

func (c *storedCluster) run(commands string) string {
	c.t.Helper()
	return runCommands(c.t, c.brokers[1], commands)
}

// report decodes the JSON of a command. It ignores the exit code, which also tells of damage and of brokers that are down.
func (c *storedCluster) report(command string, into any) {
	c.t.Helper()
	out := c.run("gracchus " + command + " --json 2>/dev/null || true")
	if err := json.Unmarshal([]byte(out), into); err != nil {
		c.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// write appends the records from from to to−1, each in a batch of its own. It returns the offset of the first one.
func (c *storedCluster) write(topic string, from, to int) int64 {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	var offsets []int64
	for i := from; i < to; i++ {
		r := toFranz(topic, 1, i)
		if err := client.ProduceSync(within(c.t, time.Minute), r).FirstErr(); err != nil {
			c.t.Fatalf("write record %d to %s: %v", i, topic, err)
		}
		offsets = append(offsets, r.Offset)
	}
	return offsets[0]
}

// awaitInSync waits until a topic has a leader, and just these replicas in sync.
func (c *storedCluster) awaitInSync(topic string, ids ...int32) {
	c.t.Helper()
	admin := kadm.NewClient(c.client())
	poller.Until(c.t, fmt.Sprintf("the replicas %v of %s are in sync", ids, topic), func() bool {
		topics, err := admin.ListTopics(c.t.Context(), topic)
		p := topics[topic].Partitions[0]
		return err == nil && p.Leader > 0 && slices.Equal(slices.Sorted(slices.Values(p.ISR)), ids)
	})
}

// awaitWait waits until the elected replica of a topic waits for another one.
func (c *storedCluster) awaitWait(topic string) {
	c.t.Helper()
	awaitOutput(c.t, c.brokers[1], "topic describe --json "+topic, `"wait":`)
}

func TestDataOfClusterFormats(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"stopped", "killed"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			killed := state == "killed"
			format := harness.FromEnvironment(t, "RECORD_FORMAT", 0)
			if format > 0 {
				recordClusterFormat(t, format, killed)
			}
			c := newStoredCluster(t, unpackFormat(t, filepath.Join(clusterFormats, "18-"+state+".tar.gz")), killed)
			c.checkContent()
			c.renewAsideFiles()
			nextOffset := c.nextOffsetOfBusyTopic()
			began := time.Now()

			c.start(1, 2)
			c.checkWaits()
			c.start(3, 4)
			c.checkRecords()
			c.checkAsideFiles()
			c.checkLosses()
			c.checkDamage(began)
			c.checkScrubber()
			c.checkRules()
			c.checkFault()
			c.goOn(nextOffset)
			c.stop(4, 3, 2, 1)

			c.start(1, 2, 3, 4) // the data as the current version has left it
			c.checkRecords()
			c.checkAsideFiles()
			c.checkLosses()
			c.checkRules()
			c.checkContinued()
			c.stop(4, 3, 2, 1)
		})
	}
}

// renewAsideFiles puts today's date into their names, because the broker deletes them after seven days.
func (c *storedCluster) renewAsideFiles() {
	date := regexp.MustCompile(`\.\d{8}T`)
	for _, file := range c.files(2, "gracchus-aside.*") {
		renewed := date.ReplaceAllString(file, time.Now().UTC().Format(".20060102T"))
		if err := os.Rename(file, renewed); err != nil {
			c.t.Fatal(err)
		}
	}
}

// checkWaits checks that the logs in doubt wait for broker 3.
func (c *storedCluster) checkWaits() {
	for _, topic := range []string{"rebooted", "outdated", "missing"} {
		c.awaitWait(topic)
	}
	var described []struct {
		Partitions []struct{ EligibleLeaders []int }
	}
	c.report("topic describe outdated", &described)
	if got := described[0].Partitions[0].EligibleLeaders; !slices.Equal(got, []int{3}) {
		c.t.Errorf("the eligible leader replicas are %v, want 3", got)
	}
}

// numbers returns those from from to to−1.
func numbers(from, to int) (all []int) {
	for i := from; i < to; i++ {
		all = append(all, i)
	}
	return all
}

// allButDamaged returns the numbers of the records in a topic whose damage was skipped.
func allButDamaged() []int {
	return slices.Concat(numbers(0, damagedRecord), numbers(damagedRecord+1, formatRecords))
}

// expectRecords checks that a topic has the records with these numbers, and returns them.
func (c *storedCluster) expectRecords(topic string, want []int) []*kgo.Record {
	c.t.Helper()
	records := read(c.t, c.brokers[1], topic, 1, 0, len(want))[0]
	for i, r := range records {
		if err := harness.MakeRecord(want[i]).Same(fromFranz(r)); err != nil {
			c.t.Fatalf("%s, offset %d: %v", topic, r.Offset, err)
		}
	}
	return records
}

// expectValues checks the committed values of a topic.
func (c *storedCluster) expectValues(topic, want string) {
	c.t.Helper()
	out := c.run("gracchus consume --from-beginning --exit --isolation-level read_committed " + topic)
	if got := strings.Join(strings.Fields(out), " "); got != want {
		c.t.Errorf("%s has %q, want %q", topic, got, want)
	}
}

func (c *storedCluster) checkRecords() {
	for _, topic := range []string{"rebooted", "outdated", "missing", "protected", "unchecked"} {
		checkTopic(c.t, c.brokers[1], topic, 1, formatRecords)
	}
	c.expectRecords("skipped", allButDamaged())
	for topic, before := range map[string]int{"cut": keptRecords, "unclean": formatRecords} {
		records := c.expectRecords(topic, slices.Concat(numbers(0, before), numbers(formatRecords, 2*formatRecords)))
		if got := records[before].Offset; got <= formatRecords {
			c.t.Errorf("the records after the gap of %s begin at the offset %d", topic, got)
		}
	}
	awaitOutput(c.t, c.brokers[1], "topic describe --json trimmed", fmt.Sprintf(`"startOffset": %d,`, keptRecords))
	read(c.t, c.brokers[1], "trimmed", 1, keptRecords, formatRecords-keptRecords)
	c.expectValues("holes", "0 2 4 6 8 9 last")
	committed, err := kadm.NewClient(c.client()).FetchOffsets(within(c.t, time.Minute), "readers")
	if err != nil {
		c.t.Fatal(err)
	}
	if o, _ := committed.Lookup("cut", 0); o.At != formatCommit {
		c.t.Errorf("the committed offset is %d, want %d", o.At, formatCommit)
	}
}

func (c *storedCluster) checkAsideFiles() {
	awaitOutput(c.t, c.brokers[1], "doctor --json", "set-aside-records")
	if dump := c.run("gracchus log dump " + c.path(2, "gracchus-aside.unclean-0.*.log")); !strings.Contains(dump, "given-up") {
		c.t.Errorf("the records that are set aside are %s", dump)
	}
}

func (c *storedCluster) checkLosses() {
	type loss struct{ Kind, Topic, Cause, TransactionalID string }
	var listed struct {
		Losses []struct {
			loss
			From int64
		}
	}
	c.report("cluster losses", &listed)
	offsets := map[loss][]int64{}
	for _, l := range listed.Losses {
		offsets[l.loss] = append(offsets[l.loss], l.From)
		// The intact replica on broker 3 has all records of these.
		if slices.Contains([]string{"rebooted", "outdated", "missing"}, l.Topic) {
			c.t.Errorf("there is a false report: %+v", l)
		}
	}
	for want, from := range map[loss]int64{
		{Kind: "records", Topic: "cut", Cause: "power-failure"}:        keptRecords,
		{Kind: "records", Topic: "unclean", Cause: "unclean-election"}: keptRecords,
		{Kind: "records", Topic: "skipped", Cause: "damaged-log"}:      damagedRecord,
	} {
		if !slices.Contains(offsets[want], from) {
			c.t.Errorf("the reports lack %+v from the offset %d: %+v", want, from, listed)
		}
	}
	if len(offsets[loss{Kind: "transaction", Topic: "__transaction_state", TransactionalID: "writer"}]) == 0 {
		c.t.Errorf("the reports lack the transactional id that is outdated: %+v", listed)
	}
}

// checkDamage checks that the open damage is listed before anybody reads it, and that the generation of broker 4 shows its old
// log directory. Any other damage since the start would be a false alarm, such as a checksum that the broker misreads.
func (c *storedCluster) checkDamage(start time.Time) {
	var listed struct {
		Damage []struct {
			Broker        int
			Topic, Reason string
			From          int64
			Found         time.Time
		}
	}
	c.report("cluster damage", &listed)
	var isListed, isSetBack bool
	for _, d := range listed.Damage {
		isNew := d.Found.After(start.Add(-time.Second)) && d.Found.Before(time.Now()) // the writer's clock may have been ahead
		switch {
		case d.Topic == "damaged" && d.From == damagedRecord:
			isListed = true
		case d.Broker == 4 && strings.Contains(d.Reason, "set back"):
			isSetBack = true
		case isNew:
			c.t.Errorf("the start has found damage: %+v", d)
		}
	}
	if !isListed {
		c.t.Errorf("the open damage is not listed: %+v", listed)
	}
	if !isSetBack {
		c.t.Errorf("broker 4 has not noticed that it was set back: %+v", listed)
	}
}

// checkScrubber checks that the stored request is carried out. Its result, unlike an old one, does not expire before the test runs.
func (c *storedCluster) checkScrubber() {
	c.run("gracchus config alter broker --default --delete-config " + scrubRate)
	type check struct{ Topic, State string }
	poller.Until(c.t, "the scrubber has checked the topic", func() bool {
		var listed struct{ Topics []check }
		c.report("cluster scrub", &listed)
		return slices.Contains(listed.Topics, check{Topic: "unchecked", State: "done"})
	})
}

// checkRules checks that the rules hold, except against the deletion that a broker had accepted before them.
func (c *storedCluster) checkRules() {
	ctx := within(c.t, time.Minute)
	admin := kadm.NewClient(c.client())
	_, err := admin.DeleteTopic(ctx, "protected")
	expectError(c.t, "the deletion of a protected topic", err, kerr.PolicyViolation)
	_, err = admin.CreateTopic(ctx, 3, 1, nil, "small-new")
	expectError(c.t, "a topic with too many partitions", err, kerr.PolicyViolation)
	_, err = admin.CreateTopic(ctx, 1, 1, nil, "UPPER")
	expectError(c.t, "a topic against the pattern of names", err, kerr.PolicyViolation)
	poller.Until(c.t, "broker 3 has deleted the topic", func() bool {
		_, err := os.Stat(c.path(3, "deleted-0"))
		return os.IsNotExist(err)
	})
}

// checkFault checks that the fault has just one of its two hits left.
func (c *storedCluster) checkFault() {
	type fault struct {
		Topic       string
		Count, Hits int
	}
	var listed []fault
	c.report("fault list", &listed)
	if want := []fault{{Topic: "faulty", Count: 2, Hits: 1}}; !slices.Equal(listed, want) {
		c.t.Errorf("the faults are %+v, want %+v", listed, want)
	}
	c.hitFault()
	c.write("faulty", 0, 1)
}

func (c *storedCluster) hitFault() {
	c.t.Helper()
	err := c.client().ProduceSync(within(c.t, time.Minute), &kgo.Record{Topic: "faulty"}).FirstErr()
	expectError(c.t, "a write to the topic with a fault", err, kerr.InvalidRecord)
}

// nextOffsetOfBusyTopic reads the archive. An unpacked copy of a crashed broker counts as rebooted, so it continues
// after the offset limit that it has stored.
func (c *storedCluster) nextOffsetOfBusyTopic() (next int64) {
	if !c.killed {
		return formatRecords
	}
	for _, entry := range regexp.MustCompile(`(?m)^busy 0 (\d+)`).FindAllSubmatch(c.content(1, "gracchus-offset-limits"), -1) {
		limit, err := strconv.ParseInt(string(entry[1]), 10, 64)
		if err != nil {
			c.t.Fatal(err)
		}
		next = max(next, limit)
	}
	return next
}

// goOn writes where the stored state decides what happens, and gives up the damaged record.
func (c *storedCluster) goOn(nextOffset int64) {
	highest := nextOffset
	if c.killed {
		highest += 100_000 // the gap is a guess
	}
	if got := c.write("busy", formatRecords, 2*formatRecords); got < nextOffset || got > highest {
		c.t.Errorf("the next record has got the offset %d, want %d to %d", got, nextOffset, highest)
	}
	for _, id := range []string{"writer", "durable"} {
		transact(within(c.t, time.Minute), c.t, c.client(kgo.TransactionalID(id)), kgo.TryCommit)
	}
	c.run(`echo third | gracchus produce orders.in
		gracchus consume orders --from-beginning --max-messages 3`)
	c.skipDamage("damaged")
}

func (c *storedCluster) skipDamage(topic string) {
	c.t.Helper()
	awaitOutput(c.t, c.brokers[1], "cluster damage "+topic, "unrepairable")
	c.run("gracchus cluster skip-damage --partition 0 --yes " + topic)
}

func (c *storedCluster) checkContinued() {
	c.expectRecords("busy", numbers(0, 2*formatRecords))
	c.expectRecords("damaged", allButDamaged())
	c.expectValues("transactional", "committed committed committed")
	c.expectValues("flushed", "")
	c.expectValues("orders", "first second third")
	c.awaitInSync("unclean", 2, 3, 4)
}

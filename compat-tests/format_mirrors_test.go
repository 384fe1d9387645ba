package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The archives of format 9 in this folder have what the formats 7 to 9 add. Commit cf5c15fb wrote them. They have two clusters:
//
//   - "standby" has the mirror "main", with the topics "following", "promoted" and "discarding".
//   - "main" has the fenced original of "promoted", a tiered topic with a long name, and the mirror "standby" with the setting acls.
//
// To record archives, run TestDataOfMirrorFormats. Set GRACCHUS_BINARY to the binary of that release and RECORD_FORMAT to 9.
const mirrorFormats = formats + "/mirrors"

// longTopic needs a split directory in a remote store that is a folder.
var longTopic = strings.Repeat("long-", 49) + "name"

// mirrorPair has the two clusters of an archive.
type mirrorPair struct {
	t             *testing.T
	main, standby *harness.Broker
}

func startMirrorPair(t *testing.T, dir string) mirrorPair {
	return startMirrorPairOf(t, harness.Binary(t), dir)
}

func startMirrorPairOf(t *testing.T, binary, dir string) mirrorPair {
	sources := t.TempDir()
	return mirrorPair{t, startMirrorSite(t, binary, dir, "main", sources), startMirrorSite(t, binary, dir, "standby", sources)}
}

// startMirrorSite starts one cluster, and adds it to the folder with the sources of mirrors.
func startMirrorSite(t *testing.T, binary, dir, name, sources string) *harness.Broker {
	o := formatOptions(filepath.Join(dir, name), 9)
	o.Binary = binary
	o.Properties = append(o.Properties, "gracchus.mirror.sources.dir="+sources,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	b := harness.StartGracchus(t, o)
	if err := os.WriteFile(filepath.Join(sources, name+".properties"), []byte("bootstrap.servers="+b.Addr), 0o600); err != nil {
		t.Fatal(err)
	}
	return b
}

func (p mirrorPair) stop() {
	p.standby.StopCleanly(p.t)
	p.main.StopCleanly(p.t)
}

// allow adds an ACL in the standby, and waits for its copy.
func (p mirrorPair) allow(user string) {
	p.t.Helper()
	acl := kadm.NewACLs().Allow(user).AllowHosts("*").Topics("following").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := kadm.NewClient(franz(p.t, p.standby)).CreateACLs(p.t.Context(), acl); err != nil {
		p.t.Fatal(err)
	}
	awaitOutput(p.t, p.main, "acl list", user)
}

func (p mirrorPair) expectRefusal(b *harness.Broker, topic, why string) {
	p.t.Helper()
	err := franz(p.t, b).ProduceSync(p.t.Context(), &kgo.Record{Topic: topic}).FirstErr()
	if err == nil || !strings.Contains(err.Error(), "POLICY_VIOLATION") {
		p.t.Errorf("the topic %s %s, but a write got %v", topic, why, err)
	}
}

func TestDataOfMirrorFormats(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"stopped", "killed"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			format := harness.FromEnvironment(t, "RECORD_FORMAT", 0)
			if format > 0 {
				recordMirrorFormat(t, format, state == "killed")
			}
			dir := unpackFormat(t, filepath.Join(mirrorFormats, "9-"+state+".tar.gz"))
			p := startMirrorPair(t, dir)
			p.checkStored()
			p.goOn()
			p.stop()
			p = startMirrorPair(t, dir) // the data as the current version has left it
			p.checkContinued()
			p.stop()
		})
	}
}

func recordMirrorFormat(t *testing.T, format int, killed bool) {
	dir := t.TempDir()
	p := startMirrorPair(t, dir)
	recordTieredData(t, p.main, longTopic)
	topics := []string{"following", "promoted", "discarding"}
	for _, topic := range topics {
		createTopic(t, p.main, topic, 1, nil)
		produce(t, franz(t, p.main), topic, 1, 0, formatRecords)
	}
	runCommands(t, p.standby, "gracchus mirror create main --yes --topics '"+strings.Join(topics, "|")+"'")
	for _, topic := range topics {
		awaitOutput(p.t, p.standby, "topic list", topic)
		checkTopic(t, p.standby, topic, 1, formatRecords)
	}
	runCommands(t, p.standby, "echo bootstrap.servers="+p.main.Addr+` >fence
		gracchus mirror promote main --yes --topics promoted --still 1s --fence fence
		gracchus mirror failover main --yes --topics discarding`)
	produce(t, franz(t, p.standby), "promoted", 1, formatRecords, 2*formatRecords)
	produce(t, franz(t, p.standby), "discarding", 1, formatRecords, formatRecords+1)
	// The last command is a step of "follow --discard". So the topic is as after an interruption of that command.
	runCommands(t, p.standby, fmt.Sprintf(`gracchus mirror follow main --yes --topics discarding || true
		gracchus config alter topic discarding --add-config gracchus.mirror.state=discarding,gracchus.mirror.forks=0:%d`, formatRecords))
	createTopic(t, p.standby, "other", 1, nil) // a mirror needs a topic
	runCommands(t, p.main, "gracchus mirror create standby --yes --topics other --acls")
	p.allow("User:stored")
	if killed {
		p.standby.Kill()
		p.main.Kill()
	} else {
		p.stop()
	}
	packFormat(t, dir, mirrorFormats, format, killed)
}

// checkStored checks all that recordMirrorFormat has written.
func (p mirrorPair) checkStored() {
	checkTieredData(p.t, p.main, longTopic)
	checkTopic(p.t, p.main, "promoted", 1, formatRecords)
	p.expectRefusal(p.main, "promoted", "is fenced")
	awaitOutput(p.t, p.main, "acl list", "User:stored")
	for topic, records := range map[string]int{"following": formatRecords, "promoted": 2 * formatRecords, "discarding": formatRecords} {
		checkTopic(p.t, p.standby, topic, 1, records)
		settings, err := kadm.NewClient(franz(p.t, p.standby)).DescribeTopicConfigs(p.t.Context(), topic)
		if err != nil || !slices.ContainsFunc(settings[0].Configs, func(c kadm.Config) bool { return c.Key == "gracchus.mirror.state" && c.MaybeValue() == topic }) {
			p.t.Errorf("the topic %s is not in the state of its name: %+v, %v", topic, settings, err)
		}
	}
	p.expectRefusal(p.standby, "following", "follows")
	p.expectRefusal(p.standby, "discarding", "is discarding")
}

// goOn gives each topic more records. It finishes the discard, and lets the fenced topic follow.
func (p mirrorPair) goOn() {
	p.allow("User:new")
	for _, topic := range []string{longTopic, "following", "discarding"} {
		produce(p.t, franz(p.t, p.main), topic, 1, formatRecords, 3*formatRecords)
	}
	produce(p.t, franz(p.t, p.standby), "promoted", 1, 2*formatRecords, 3*formatRecords)
	runCommands(p.t, p.standby, "gracchus mirror follow main --yes --topics discarding --discard")
	runCommands(p.t, p.main, `gracchus mirror create standby --yes --topics promoted --acls
		gracchus mirror follow standby --yes --topics promoted`)
	awaitLocalStart(p.t, p.main, longTopic, 3*formatRecords)
}

func (p mirrorPair) checkContinued() {
	checkTopic(p.t, p.main, longTopic, 1, 3*formatRecords)
	checkTopic(p.t, p.main, "promoted", 1, 3*formatRecords)
	checkTopic(p.t, p.standby, "following", 1, 3*formatRecords)
	checkTopic(p.t, p.standby, "discarding", 1, 3*formatRecords)
}

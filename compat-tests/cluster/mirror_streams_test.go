package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// movingApp is a Kafka Streams application with three instances, and the cluster in which it runs.
type movingApp struct {
	streamsapp.App
	site      *site
	instances []*streamsapp.Instance
}

// movingAppProperties are those of all clusters. The session is long enough for a JVM on a busy machine.
func movingAppProperties() []string { return streamsapp.BrokerProperties(20 * time.Second) }

// startMovingApp gives only this cluster's group the setting for standbys. So the application settles elsewhere only if that follows.
func startMovingApp(s *site, release string) *movingApp {
	a := &movingApp{App: streamsapp.App{ID: "counter", Protocol: "streams"}, instances: streamsapp.Launch(s.t, release, 3)}
	s.createTopic(a.Input(), streamsapp.Partitions)
	s.createTopic(a.Output(), streamsapp.Partitions)
	s.command("config alter group " + a.ID + " --add-config " + streamsapp.StandbySetting)
	a.startIn(s)
	return a
}

// at returns the application with the addresses of a cluster. With newState, an instance must restore its stores from the changelog.
func (a *movingApp) at(s *site, newState bool) streamsapp.App {
	app := a.App
	app.Brokers = s.cluster.Addrs()
	if newState {
		app.Properties = map[string]string{"state.dir": s.t.TempDir()}
	}
	return app
}

// startIn starts all instances. The first one has lost its disk, and the others keep their stores.
func (a *movingApp) startIn(s *site) {
	a.site, a.App = s, a.at(s, false)
	for n, i := range a.instances {
		i.Start(a.at(s, n == 0))
	}
}

func (a *movingApp) stop() {
	for _, i := range a.instances {
		i.Close()
	}
}

// count feeds the application until it has settled, and checks all counts since its first record.
func (a *movingApp) count() {
	t := a.site.t
	t.Helper()
	end := a.Feed(t)
	streamsapp.AwaitSettled(t, a.instances...)
	end()
	counts := a.Audit(t).AwaitExact()
	streamsapp.ExpectCounts(t, counts, a.instances...)
	t.Logf("the counts are exact, up to %d", counts[streamsapp.Words[0]])
}

// awaitPurge waits until the application has deleted records in each partition of its repartition topic.
func (a *movingApp) awaitPurge(beyond []logView) {
	slowPoller.UntilNil(a.site.t, "the repartition topic is purged", func() error {
		a.Produce(a.site.t)
		for p, v := range a.site.read(a.Repartition()) {
			if v.start <= beyond[p].end {
				return fmt.Errorf("%v starts at %d", v, v.start)
			}
		}
		return nil
	})
}

func (a *movingApp) allTopics() []string { return []string{"--topics", a.ID + "-.*"} }

// said checks the output of the last command.
func (m *mirror) said(want string) {
	m.t.Helper()
	if got := m.commands[len(m.commands)-1].Output(); !strings.Contains(got, want) {
		m.t.Fatalf("the command says\n%s\nwant %q", got, want)
	}
}

// TestMirrorStreamsMove moves a stateful application from Kafka to three brokers of Gracchus. Its operator first forgets the internal
// topics, and then starts an instance too early. The application counts each record exactly once.
func TestMirrorStreamsMove(t *testing.T) {
	for _, release := range []string{harness.KRaftRelease, harness.NewestRelease} {
		t.Run("Kafka-"+release, func(t *testing.T) {
			source := startSecuredSite(t, harness.ClusterOptions{Brokers: 1, Kafka: []int{1}, Release: release, Properties: movingAppProperties()}, "PLAIN")
			target := startSite(t, harness.ClusterOptions{Brokers: 3, Properties: movingAppProperties()})
			m := newMirror(source, target)
			defer m.describeAfterFailure()
			app := startMovingApp(source, release)
			app.count()

			leftOut := "leaves out its internal topics " + app.Changelog() + ", " + app.Repartition()
			m.run("create", selecting(app.Input(), app.Output())...)
			m.said(leftOut)
			m.refused(leftOut, "promote", "--still", "1s", "--fence", source.adminFile())
			endFeed := app.Feed(t)
			m.run("create", app.allTopics()...)
			if release == harness.NewestRelease {
				const unknown = "streams.acceptable.recovery.lag"
				source.command("config alter group " + app.ID + " --add-config " + unknown + "=5")
				upTo(mirrorPatience).Until(t, "describe names "+unknown, func() bool { return strings.Contains(m.describe(), unknown) })
			}
			app.instances[1].Kill() // its open transaction is aborted in all topics
			app.instances[1].Start(app.App)
			streamsapp.AwaitSettled(t, app.instances...)
			app.awaitPurge(source.read(app.Repartition()))

			app.stop()
			app.Produce(t) // the new cluster has to count these
			endFeed()
			early := app.instances[2]
			early.Start(app.at(target, false))
			if failures := fmt.Sprint(early.AwaitState("ERROR").Failures); !strings.Contains(failures, "mirror") {
				t.Errorf("an instance that starts before the switch ends with %s, which does not name the mirror", failures)
			}
			early.Close()

			m.run("promote", "--still", "1s", "--fence", source.adminFile())
			source.killAll()
			app.startIn(target)
			app.count()
			app.awaitPurge(target.read(app.Repartition()))
		})
	}
}

// TestMirrorStreamsKeepsPartitionCounts moves two applications from Kafka 4.3.1. Their repartition topics have three partitions there,
// although new ones would get more here. One has 13 subtopologies, and the source of the other has grown.
func TestMirrorStreamsKeepsPartitionCounts(t *testing.T) {
	for _, join := range []streamsapp.Join{streamsapp.TableJoin, streamsapp.StreamsJoin} {
		t.Run(string(join), func(t *testing.T) {
			source := startSite(t, harness.ClusterOptions{
				Brokers: 1, Kafka: []int{1}, Release: harness.KRaftRelease, Properties: movingAppProperties(),
			})
			target := startSite(t, harness.ClusterOptions{Brokers: 1, Properties: movingAppProperties()})
			app := &movingApp{
				App:       streamsapp.App{ID: "counter", Protocol: "streams", Join: join},
				instances: streamsapp.Launch(t, harness.KRaftRelease, 1),
			}
			countIn := func(s *site) {
				app.startIn(s)
				app.instances[0].AwaitState("RUNNING")
				app.Produce(t)
				app.Audit(t).AwaitExact()
				app.stop()
			}
			source.createTopic(app.Output(), streamsapp.Partitions)
			if join == streamsapp.TableJoin {
				source.createTopic(app.Input(), 2*streamsapp.Partitions)
				source.createTopic(app.Table(), streamsapp.Partitions)
				for _, topic := range app.IdleInputs() {
					source.createTopic(topic, 1)
				}
			} else {
				source.createTopic(app.Input(), streamsapp.Partitions)
				countIn(source)
				grown, err := source.admin.CreatePartitions(source.ctx(), 1, app.Input())
				require(t, "add a partition", errors.Join(err, grown.Error()))
			}
			countIn(source)
			changelog, err := source.metadata(app.Changelog())
			require(t, "describe the changelog", err)
			if n := len(changelog.Partitions); n != streamsapp.Partitions {
				t.Fatalf("Kafka has given the changelog %d partitions, so this test shows nothing", n)
			}

			m := newMirror(source, target)
			defer m.describeAfterFailure()
			m.run("create", app.allTopics()...)
			m.run("promote", "--still", "1s")
			source.killAll()
			countIn(target)
		})
	}
}

// TestMirrorStreamsDrillAndBack tries the application in a standby, moves it there, and takes it back to its first cluster.
func TestMirrorStreamsDrillAndBack(t *testing.T) {
	first := startSite(t, harness.ClusterOptions{Brokers: 3, Properties: movingAppProperties()})
	standby := startSite(t, harness.ClusterOptions{Brokers: 3, Properties: movingAppProperties()})
	m := newMirror(first, standby)
	app := startMovingApp(first, harness.KRaftRelease)
	app.count()
	m.run("create", app.allTopics()...)
	app.stop()
	m.awaitCopying(app.Input(), app.Output(), app.Changelog(), app.Repartition())
	standby.awaitOffsets(app.ID, first.offsets(app.ID)...)

	m.run("drill begin")
	tried, drilled := app.instances[0], app.at(standby, true)
	tried.Start(drilled)
	drilled.Produce(t)
	drilled.Audit(t).AwaitExact()
	tried.Close()
	m.run("drill end")
	m.said("delete their state.dir")

	m.run("promote", "--still", "1s", "--fence", first.adminFile())
	app.startIn(standby)
	app.count()
	app.awaitPurge(standby.read(app.Repartition()))

	back := m.reversed()
	back.run("create", app.allTopics()...)
	back.run("follow", append(selecting(app.Repartition()), "--discard")...) // the application has purged what the old cluster still has
	back.run("follow")
	app.count()
	app.stop()
	app.Produce(t)
	back.run("promote", "--still", "1s", "--fence", standby.adminFile())
	app.startIn(first)
	app.count()
}

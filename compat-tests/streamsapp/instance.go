package streamsapp

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Instance is a JVM that runs one instance of an application at a time. Small tests share it.
type Instance struct {
	*harness.Process
	Endpoint string // application.server, where the JVM also takes commands

	t    harness.TB
	java harness.Java
	port int
	dir  string // state.dir; it has the instance's process id
}

// jars names the folders of scripts/fetch with the releases of Kafka Streams.
var jars = map[string]string{harness.KRaftRelease: "streams-4.3", harness.NewestRelease: "kafka-4.4"}

// Launch starts JVMs, and waits until they take commands. The release is harness.KRaftRelease or harness.NewestRelease.
func Launch(t harness.TB, release string, n int) []*Instance {
	t.Helper()
	java := harness.CompileJava(t, jars[release], filepath.Join(harness.Repository(), "compat-tests", "streamsapp", "Counter.java"))
	var all []*Instance
	for range n {
		i := &Instance{t: t, java: java, port: harness.FreePort(t), dir: t.TempDir()}
		i.Endpoint = fmt.Sprint("127.0.0.1:", i.port)
		i.launch()
		all = append(all, i)
	}
	for _, i := range all {
		i.awaitLaunch()
	}
	return all
}

func (i *Instance) launch() {
	// RocksDB unpacks its library into the temporary folder, and a killed JVM leaves it there.
	cmd := i.java.Command("-Djava.io.tmpdir="+i.t.TempDir(), "Counter", strconv.Itoa(i.port))
	i.Process = harness.StartProcess(i.t, "the instance at "+i.Endpoint, cmd)
}

func (i *Instance) awaitLaunch() { i.WaitFor("^the counter takes commands$", patience) }

// Start starts an instance, and does not wait for its tasks. After Kill, it first starts a new JVM with the same state and endpoint.
func (i *Instance) Start(app App) {
	i.t.Helper()
	if i.Ended() {
		i.launch()
		i.awaitLaunch()
	}
	properties := map[string]string{
		"application.id": app.ID, "bootstrap.servers": strings.Join(app.Brokers, ","), "group.protocol": app.Protocol,
		"application.server": i.Endpoint, "state.dir": i.dir, "processing.guarantee": "exactly_once_v2",
		"statestore.cache.max.bytes": "0", // a cache would leave out counts
		"commit.interval.ms":         "500", "repartition.purge.interval.ms": "2000", "enable.metrics.push": "false",
	}
	if app.Protocol == "classic" {
		// Without a limit of the lag, the assignor moves tasks at once, and needs no later rebalance.
		maps.Copy(properties, map[string]string{"num.standby.replicas": "1", "acceptable.recovery.lag": "1000000000", "heartbeat.interval.ms": "500"})
	}
	maps.Copy(properties, app.Properties)
	i.must("start", map[string]any{
		"input": app.Input(), "output": app.Output(), "secondStore": app.SecondStore, "join": app.Join, "table": app.Table(),
		"properties": properties,
	}, nil)
}

// Close stops the instance, and lets it leave its group. The JVM goes on.
func (i *Instance) Close() {
	i.t.Helper()
	i.must("close", nil, nil)
}

// WipeState removes the local state of a closed instance.
func (i *Instance) WipeState() {
	i.t.Helper()
	if err := os.RemoveAll(i.dir); err != nil {
		i.t.Fatal(err)
	}
}

// AskForShutdown makes the instance ask for the shutdown of the whole application when it gets its next record.
func (i *Instance) AskForShutdown() {
	i.t.Helper()
	i.must("shutdown", nil, nil)
}

// Status is what an instance says about itself.
type Status struct {
	State           string   // of KafkaStreams, such as RUNNING or ERROR
	Active, Standby []string // sorted tasks, such as 1_2
	Failures        []string // the exceptions that have stopped the instance
}

// Status asks the instance for its state and its tasks.
func (i *Instance) Status() Status {
	i.t.Helper()
	var status Status
	i.must("status", nil, &status)
	return status
}

// AwaitState waits until the instance has a state.
func (i *Instance) AwaitState(state string) Status {
	i.t.Helper()
	var status Status
	poller.UntilNil(i.t, fmt.Sprintf("the instance at %s has the state %s", i.Endpoint, state), func() error {
		status = i.Status()
		if status.State != state {
			return fmt.Errorf("it says %+v", status)
		}
		return nil
	})
	return status
}

// Location says where interactive queries find a word.
type Location struct {
	Partition int
	Active    string   // an endpoint
	Standby   []string // sorted endpoints
}

// Locate returns the locations of Words that the instance knows.
func (i *Instance) Locate() (map[string]Location, error) {
	var locations map[string]Location
	err := i.call("locate", Words, &locations)
	return locations, err
}

// Count looks a word up in the stores of the instance's active tasks.
func (i *Instance) Count(word string) (int, error) {
	var count int
	err := i.call("count", word, &count)
	return count, err
}

func (i *Instance) must(command string, request, response any) {
	i.t.Helper()
	if err := i.call(command, request, response); err != nil {
		i.t.Fatalf("the instance at %s: %v", i.Endpoint, err)
	}
}

// commands keeps no connection, because a new JVM can have the port of a killed one.
var commands = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}

func (i *Instance) call(command string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	resp, err := commands.Post("http://"+i.Endpoint+"/"+command, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", command, body)
	}
	if response == nil {
		return nil
	}
	return json.Unmarshal(body, response)
}

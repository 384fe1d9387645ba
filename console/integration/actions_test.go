package integration

import (
	"bytes"
	"context"
	"fmt"
	"html"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/console"
)

// operator uses the actions of a console like a browser.
type operator struct {
	*cluster
	host    string
	headers map[string]string
	log     *bytes.Buffer
}

// withActions gives a cluster a console with actions. Users log in through the listener with SASL, if there is one.
func withActions(c *cluster, changes ...func(*console.Config)) *operator {
	o := &operator{cluster: c, host: "localhost:9644", headers: map[string]string{}, log: &bytes.Buffer{}}
	cfg := console.Config{
		Open: true, Logins: true, Actions: true, ActionHosts: []string{"proxy.example"}, BrokerID: 1, Logger: slog.New(slog.NewTextHandler(o.log, nil)),
		Authenticate: func(string, string) error { return nil },
		Connect: func(ctx context.Context, user, password string, options ...kgo.Opt) (*kgo.Client, error) {
			options = append([]kgo.Opt{kgo.ClientID(pagesClientID)}, options...) // a change must replace this id
			if user != "" {
				options = append(options, kgo.SeedBrokers("broker.example:9093"), kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
			}
			return c.connect(ctx, user, password, options...)
		},
	}
	for _, change := range changes {
		change(&cfg)
	}
	c.console = console.New(cfg)
	c.t.Cleanup(c.console.Close)
	return o
}

// shown is a page in the operator's browser.
type shown struct {
	*operator
	status int
	body   string
}

// request sends a request, and follows a redirection.
func (o *operator) request(method, path string, form url.Values) shown {
	r := httptest.NewRequest(method, "http://"+o.host+path, strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for name, value := range o.headers {
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	o.console.ServeHTTP(w, r)
	if cookie, _, found := strings.Cut(w.Header().Get("Set-Cookie"), ";"); found {
		o.headers["Cookie"] = cookie
	}
	if w.Code == http.StatusSeeOther {
		return o.open(w.Header().Get("Location"))
	}
	return shown{o, w.Code, w.Body.String()}
}

func (o *operator) open(path string) shown { return o.request("GET", path, nil) }

// says fails the test unless the page has a status and some texts.
func (s shown) says(status int, parts ...string) shown {
	s.t.Helper()
	seen := html.UnescapeString(text(s.body))
	if s.status != status || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(seen, part) }) {
		s.t.Fatalf("want %d and %q, got %d: %s", status, parts, s.status, seen)
	}
	return s
}

// click follows the link with a text.
func (s shown) click(title string) shown {
	s.t.Helper()
	link := regexp.MustCompile(`href="([^"]*)">` + title + `</a>`).FindStringSubmatch(s.body)
	if link == nil {
		s.t.Fatalf("there is no link %q: %s", title, text(s.body))
	}
	return s.open(html.UnescapeString(link[1]))
}

var (
	actionForms  = regexp.MustCompile(`(?s)<form [^>]*method="post" action="(/actions/[^"]*)".*?</form>`)
	hiddenFields = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)"`)
)

// submit sends the first form of the page. fields are names and values in turn.
func (s shown) submit(fields ...string) shown {
	s.t.Helper()
	form := actionForms.FindStringSubmatch(s.body)
	if form == nil {
		s.t.Fatalf("there is no form: %s", text(s.body))
	}
	values := url.Values{}
	for _, hidden := range hiddenFields.FindAllStringSubmatch(form[0], -1) {
		values.Set(hidden[1], html.UnescapeString(hidden[2]))
	}
	for pair := range slices.Chunk(fields, 2) {
		values.Set(pair[0], pair[1])
	}
	return s.request("POST", html.UnescapeString(form[1]), values)
}

func (o *operator) logged(parts ...string) {
	o.t.Helper()
	for _, part := range parts {
		if !strings.Contains(o.log.String(), part) {
			o.t.Errorf("the log lacks %q: %s", part, o.log)
		}
	}
}

// records returns the committed records of a topic as "partition key=value headers", sorted.
func (o *operator) records(topic string) (all []string) {
	o.t.Helper()
	// The first fetch may lack some partitions, and they wait until it ends.
	reader, err := o.connect(o.t.Context(), "", "", kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond))
	o.must(reader, err)
	defer reader.Close()
	ctx, cancel := context.WithTimeout(o.t.Context(), 2*time.Second) // the clock of the test
	defer cancel()
	for ctx.Err() == nil {
		for r := range reader.PollFetches(ctx).RecordsAll() {
			value := string(r.Value)
			if r.Value == nil {
				value = "null"
			}
			all = append(all, fmt.Sprintf("%d %s=%s %s", r.Partition, r.Key, value, r.Headers))
		}
	}
	slices.Sort(all)
	return all
}

func (o *operator) has(topic string, want ...string) {
	o.t.Helper()
	if got := o.records(topic); !slices.Equal(got, want) {
		o.t.Fatalf("%s has %q, want %q", topic, got, want)
	}
}

func TestActionsAreOffByDefault(t *testing.T) {
	s := startSite(t, "false")
	for _, path := range []string{"/actions/write?topic=orders", "/actions/create-topic", "/actions/reset-offsets?id=g", "/actions/resend?id=g", "/actions/pause?id=g", "/actions/resume?id=g", "/actions/delete-topic?topic=orders", "/actions/add-user"} {
		if status, page := s.get(path); status != http.StatusForbidden || !strings.Contains(page, "metrics.listener.console.actions=true") {
			t.Errorf("GET %s: %d %s", path, status, text(page))
		}
		if status, page := s.read(s.browser.PostForm(s.url+path, nil)); status != http.StatusForbidden || !strings.Contains(page, "Actions are off") {
			t.Errorf("POST %s: %d %s", path, status, text(page))
		}
	}
	for _, path := range []string{"/topics", "/topic?name=orders", "/configuration", "/users", "/quotas"} {
		if status, page := s.get(path); status != http.StatusOK || strings.Contains(page, "/actions/") {
			t.Errorf("%s leads to an action: %d %s", path, status, page)
		}
	}
}

func TestActionsRefuseOtherSites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		form := o.open("/actions/create-topic")
		for _, header := range [][2]string{
			{"Origin", "http://other.example"}, {"Origin", "http://localhost:8080"}, {"Origin", "null"}, {"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Site", "same-site"},
		} {
			o.headers = map[string]string{header[0]: header[1]}
			form.submit("name", "forged").says(403, "another site")
		}
		o.headers = map[string]string{} // a browser that marks nothing
		for _, token := range []string{"", "a.b"} {
			form.submit("name", "forged", "token", token).says(403, "The form is not valid")
		}
		o.open("/actions/create-topic?name=forged").says(200)
		for _, o.host = range []string{"rebound.example:9644", "printer.local:9644", "nas", "localhost.example"} {
			o.headers = map[string]string{"Origin": "http://" + o.host, "Sec-Fetch-Site": "same-origin"}
			o.open("/actions/create-topic").says(403, "metrics.listener.hosts")
			form.submit("name", "forged").says(403, "metrics.listener.hosts")
		}
		if topics, err := o.admin.ListTopics(t.Context()); err != nil || len(topics) > 0 {
			t.Fatalf("there are topics: %v, %v", topics.Names(), err)
		}
		o.logged("the console has refused a form")
		for i, host := range []string{"127.0.0.1:9644", "[::1]:9644", "LOCALHOST", "proxy.example"} {
			o.host, o.headers = host, map[string]string{"Origin": "http://" + host}
			form.submit("name", fmt.Sprint("own-", i)).says(200, "The topic is created")
		}
	})
}

func TestActionCreatesTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		form := o.open("/topics").click("Create a topic")
		for _, wrong := range [][3]string{
			{"name", " ", "Enter a name"}, {"name", "a b", "The cluster has refused the topic"}, {"partitions", "0", "not a number of partitions"},
			{"replicas", "65537", "not a number of replicas"}, {"replicas", "2", "larger than available brokers"},
			{"settings", "compact", "Write name=value"}, {"settings", "retention=1", "retention"}, {"settings", "a=1\na=2", "twice"},
		} {
			form.submit("name", "prices", wrong[0], wrong[1]).says(400, wrong[2])
		}
		form.submit("name", "prices", "partitions", "3", "settings", "cleanup.policy = compact\r\n\r\n").
			says(200, "3 partitions and 1 replica").click("Show it").says(200, "Partitions 3", "cleanup.policy compact")
		form.submit("name", "prices").says(400, "exists already")
		o.logged(`has changed the cluster" action=create-topic user=User:ANONYMOUS client=192.0.2.1:1234 topic=prices`, `has failed" action=create-topic`)
	})
}

func TestActionWritesMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		o.createTopic("orders", 3, map[string]*string{"max.message.bytes": new("1000")})
		o.createTopic("prices", 1, map[string]*string{"cleanup.policy": new("compact")})
		o.open("/actions/write?topic=missing").says(404)
		form := o.open("/topic?name=orders").click("Write a message")
		form.submit("partition", "3", "value", "my input").says(400, "partitions 0 to 2", "my input")
		form.submit("value-form", "hex", "value", "abc").says(400, "not hexadecimal")
		form.submit("value-form", "null").says(400, "A tombstone needs a key")
		form.submit("headers", "x").says(400, "not a header")
		form.submit("value", strings.Repeat("x", 2000)).says(409, "larger than")
		form.submit("value", strings.Repeat("x", 40_000)).says(400, "larger than 32")
		o.has("orders")

		var clicks sync.WaitGroup
		pages := make([]shown, 2)
		for i := range pages { // a double click
			clicks.Go(func() { pages[i] = form.submit("key", "a", "value", "a secret\r\nline", "headers", "h=1=2\r\nh=") })
		}
		clicks.Wait()
		for _, p := range pages {
			p.says(200, "offset 0 in partition 1").click("Show it").says(200, "a secret") // Java's producers choose 1 for this key
		}
		form.submit("partition", "2", "key-form", "hex", "key", "6b 31", "value-form", "hex").says(200, "partition 2")
		question := form.submit("partition", "0", "key", "a", "value-form", "null").says(200, "A tombstone deletes its key")
		form.submit("partition", "0", "key", "b", "value-form", "null").says(200, "A tombstone deletes its key")
		o.has("orders", "1 a=a secret\nline [{h 1=2} {h }]", "2 k1= []")
		question.submit("key", "b").says(200, "The message is written")
		o.has("orders", "0 a=null []", "1 a=a secret\nline [{h 1=2} {h }]", "2 k1= []")

		form = o.open("/messages?topic=prices").click("Write a message")
		form.submit("value", "1").says(400, "needs a key")
		question = form.submit("key", "salt", "value", "1").says(200, "replaces all earlier messages")
		o.has("prices")
		question.submit().says(200, "The message is written")
		o.has("prices", "0 salt=1 []")
		if o.logged("action=write-message", "topic=orders bytes=14 tombstone=false partition=1 offset=0"); strings.Contains(o.log.String(), "secret") {
			t.Errorf("the log has a value: %s", o.log)
		}
	})
}

// commit sets the offsets of the group billing in partition 0 of topics.
func (o *operator) commit(offset int64, topics ...string) {
	o.t.Helper()
	var offsets kadm.Offsets
	for _, topic := range topics {
		offsets.AddOffset(topic, 0, offset, -1)
	}
	o.must(nil, o.admin.CommitAllOffsets(o.t.Context(), "billing", offsets))
}

func (o *operator) committed(want map[string]int64) {
	o.t.Helper()
	offsets, err := o.admin.FetchOffsets(o.t.Context(), "billing")
	got := map[string]int64{}
	offsets.Each(func(c kadm.OffsetResponse) { got[c.Topic] = c.At })
	if err != nil || !maps.Equal(got, want) {
		o.t.Fatalf("the offsets are %v, want %v: %v", got, want, err)
	}
}

func TestActionResetsOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		o.createTopic("orders", 1, nil)
		o.createTopic("other", 1, nil)
		for i := range 10 {
			o.produce(nil, &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(time.Duration(i-10) * time.Minute)}, &kgo.Record{Topic: "other"})
		}
		o.commit(4, "orders", "other")
		o.open("/actions/reset-offsets?id=missing").says(404)
		form := o.open("/group?id=billing").click("Reset offsets")
		for _, test := range []struct {
			to, value string
			status    int
			want      string
		}{
			{"earliest", "", 200, "orders 0 4 0 10 Repeats 4"}, {"offset", "1,000", 200, "4 10 0 Skips 6 Warning: offset 1000 is outside"},
			{"time", "2001-01-01", 200, "2001-01-01T00:00:00Z is in the future"}, {"shift", "-1", 200, "4 3 7 Repeats 1"},
			{"time", "1999-12-31 23:57", 200, "4 7 3 Skips 3"}, {"time", "1969-12-31 23:59:59.999", 200, "Repeats 4"},
			{"time", "soon", 400, "not a time"}, {"offset", "-1", 400, "not an offset"}, {"earliest", "5", 400, "take no value"},
		} {
			form.submit("topic", "orders", "to", test.to, "value", test.value).says(test.status, test.want)
		}
		form.submit("topic", "missing", "to", "latest").says(400, "does not exist")
		form.submit("topic", "orders", "partition", "1", "to", "latest").says(400, "no partition 1")

		preview := form.submit("to", "latest").says(200, "skips 12 records", "Reset 2 partitions")
		preview.submit().says(400, "the name does not match")
		o.commit(5, "other")
		preview.submit("confirmation", "billing").says(409, "moved since the preview")
		preview = form.submit("to", "latest")
		time.Sleep(16 * time.Minute) // the clock of the test
		preview.submit("confirmation", "billing").says(409, "has expired")
		preview = form.submit("to", "latest")
		member, err := o.connect(t.Context(), "", "", kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		o.must(member, err)
		defer member.Close()
		o.must(nil, member.PollFetches(t.Context()).Err())
		preview.submit("confirmation", "billing").says(409, "has 1 member: stop them first")
		o.open("/actions/reset-offsets?id=billing").says(200, "has 1 member: stop them first")
		member.Close()
		preview = form.submit("to", "latest")
		o.committed(map[string]int64{"orders": 4, "other": 5})

		o.produce(nil, &kgo.Record{Topic: "orders"}) // nobody has agreed to skip this one
		preview.submit("confirmation", "billing").says(200, "new offsets in 2 partitions")
		o.committed(map[string]int64{"orders": 10, "other": 10})
		o.logged(`group=billing partitions=2 offsets="orders:0 from 4 to 10, other:0 from 5 to 10"`)
	})
}

// createQueue creates the queue workers for the topic jobs, with the dead letter topic dlq.jobs.
func (o *operator) createQueue() {
	o.t.Helper()
	o.createTopic("jobs", 1, nil)
	o.createTopic("dlq.jobs", 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true"), "retention.ms": new("-1")})
	settings := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers"}
	for name, value := range map[string]string{"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"} {
		settings.Configs = append(settings.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	o.must((&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{settings}}).RequestWith(o.t.Context(), o.client))
	o.produce(nil, &kgo.Record{Topic: "jobs", Value: []byte("a")}, &kgo.Record{Topic: "jobs", Value: []byte("b")})
	worker, err := o.connect(o.t.Context(), "", "", kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	o.must(worker, err)
	defer worker.Close()
	worker.MarkAcks(kgo.AckReject, worker.PollFetches(o.t.Context()).Records()...)
	o.must(nil, worker.FlushAcks(o.t.Context()))
	time.Sleep(3 * time.Second) // the clock of the test
}

func deadLetter(topic, value string, age time.Duration) *kgo.Record {
	r := &kgo.Record{Topic: "dlq.jobs", Value: []byte(value), Timestamp: time.Now().Add(-age)}
	for name, value := range map[string]string{"group": "workers", "topic": topic, "partition": "0", "offset": "99"} {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
	}
	return r
}

func TestActionSendsDeadLettersBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"))
		o.createQueue()
		o.createTopic("payments", 1, nil)
		o.open("/actions/resend?id=missing").says(404)
		o.produce(nil, deadLetter("jobs", "old", 8*24*time.Hour), deadLetter("payments", "forged", 0))
		preview := o.open("/queue?id=workers").click("Send dead letters back").says(200, "2 letters of the topic", "older than the retention").
			click("Send them too").says(200, "does not read").click("Skip them").says(200, "3 letters of the topic", "jobs:0:1", "Other topic")
		preview = preview.submit("most", "x").says(400, "not a number of letters")
		preview.submit("plan", "").says(409, "Nothing was done")
		second := o.open("/actions/resend?id=workers&old=send&other=skip")
		o.has("jobs", "0 =a []", "0 =b []")

		o.produce(nil, deadLetter("jobs", "after the preview", 0))
		preview.submit("most", "1").says(200, "sent 1 letter back", "not all")
		done := second.submit().says(200, "sent 2 letters back", "Left out as other-topic: 1 letter")
		const from = " [{gracchus.resent.from dlq.jobs:0:"
		o.has("jobs", "0 =a []", "0 =a"+from+"0}]", "0 =b []", "0 =b"+from+"1}]", "0 =old"+from+"2}]")
		o.has("payments")
		o.logged("action=resend-dead-letters", "group=workers topic=dlq.jobs sent=2 skipped=1")
		done.click("See what is left").says(200, "1 letter of the topic").submit().says(200, "sent 1 letter").click("See what is left").says(200, "has no letters")

		// A batch that is read in several parts.
		var many []*kgo.Record
		for i := range 30 {
			many = append(many, deadLetter("jobs", fmt.Sprint(i, strings.Repeat("x", 100_000)), 0))
		}
		o.produce(nil, many...)
		o.open("/actions/resend?id=workers").says(200, "30 letters of the topic").submit().says(200, "sent 30 letters")

		o.open("/queue?id=workers").click("Reset offsets").submit("to", "earliest").says(200, "Repeats 2", "forgets what was acknowledged").
			submit("confirmation", "workers").says(200, "Show the queue")
		if described, err := o.admin.DescribeShareGroupOffsets(t.Context(), "workers"); err != nil || described["workers"].Offsets.Sorted()[0].StartOffset != 0 {
			t.Errorf("after the reset: %+v, %v", described, err)
		}
	})
}

// ANONYMOUS may do everything here, so an action that did not use the person's rights would succeed.
func TestActionsUseTheACLsOfThePerson(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
			"listeners=PLAINTEXT://"+address+",SASL_PLAINTEXT://broker.example:9093", "sasl.enabled.mechanisms=PLAIN",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
			"share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"))
		o.createQueue()
		o.commit(1, "jobs", "dlq.jobs")
		allow := func(b *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
			o.must(o.admin.CreateACLs(t.Context(), b.Allow("User:alice").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...)))
			settle()
		}
		allow(kadm.NewACLs().Topics("*").Groups("*"), kadm.OpDescribe, kadm.OpDescribeConfigs)
		allow(kadm.NewACLs().Topics("dlq.jobs").Groups("*"), kadm.OpRead)
		anonymous := o.open("/actions/create-topic")
		o.request("POST", "/login", url.Values{"user": {"alice"}, "password": {"secret"}, "to": {"/topics"}}).says(200, "alice")
		anonymous.submit("name", "new").says(403, "The form is not valid")

		create := o.open("/actions/create-topic")
		reset, resend := o.open("/actions/reset-offsets?id=billing"), o.open("/actions/resend?id=workers")
		create.submit("name", "new").says(403, "User:alice needs CREATE")
		o.open("/actions/pause?id=workers").says(403, "User:alice needs ALTER_CONFIGS")
		o.open("/actions/write?topic=jobs").says(403, "User:alice needs WRITE")
		reset.submit("to", "latest").says(403, "User:alice needs READ on the topic “jobs”")
		resend = resend.submit().says(403, "User:alice needs", "transactional id")
		o.has("jobs", "0 =a []", "0 =b []")
		o.logged(`has failed" action=write-message user=User:alice`)

		allow(kadm.NewACLs().Topics("new"), kadm.OpCreate)
		allow(kadm.NewACLs().Topics("jobs"), kadm.OpRead, kadm.OpWrite)
		allow(kadm.NewACLs().TransactionalIDs("gracchus.resend.workers"), kadm.OpWrite)
		create.submit("name", "new").says(200, "The topic is created")
		o.open("/actions/write?topic=jobs").submit("value", "c").says(200, "The message is written")
		reset.submit("to", "latest").submit("confirmation", "billing").says(200, "The offsets are reset")
		resend.submit().says(200, "sent 2 letters")

		// Her form does not act as ANONYMOUS after her session has ended.
		o.request("POST", "/logout", nil)
		create.submit("name", "another").says(403, "The form is not valid")
	})
}

func TestActionWithASilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withActions(startCluster(t))
		const second = "second.example:9092"
		o.startBroker(t, map[string]string{
			"broker.id": "2", "listeners": "PLAINTEXT://" + second, "log.dirs": "/a", "metrics.listener": "off", "zookeeper.connect": "broker.example:2181",
		})
		synctest.Wait()
		topic := kmsg.CreateTopicsRequestTopic{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2}}}}
		o.must((&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 5000}).RequestWith(t.Context(), o.client))
		o.silent.Store(new(second))
		form := o.open("/actions/write?topic=orders")
		var clicks sync.WaitGroup
		pages := make([]shown, 2)
		for i := range pages { // a double click
			clicks.Go(func() { pages[i] = form.submit("value", "my input") })
			synctest.Wait()
		}
		clicks.Wait()
		for _, p := range pages {
			p.says(502, "has not confirmed", "my input")
		}
		if attempts := strings.Count(o.log.String(), "action=write-message"); attempts != 1 {
			t.Errorf("there were %d attempts: %s", attempts, o.log)
		}
	})
}

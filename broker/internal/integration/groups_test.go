package integration

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

func TestDeadLetterSettingsThroughABroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := simulator.Start(t, simulator.User("alice", "secret"), simulator.Topic("out", 1),
			simulator.Property("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"), simulator.Property("allow.everyone.if.no.acl.found", "true"))
		cl := c.Client(kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism()))
		admin := kadm.NewClient(cl)
		relay := map[string]*string{"gracchus.relay.enable": new("true"), "gracchus.relay.failed.topic": new("out"), "gracchus.relay.route.out": new("#")}
		for _, name := range []string{"dlq.relay", "dlq.guarded"} {
			if _, err := admin.CreateTopic(t.Context(), 1, 1, relay, name); err != nil {
				t.Fatal(err)
			}
		}
		relay[groupconfig.TopicEnable] = new("true")
		if created, _ := admin.CreateTopic(t.Context(), 1, 1, relay, "dlq.both"); created.Err != kerr.InvalidConfig || !strings.Contains(created.ErrMessage, "cannot take dead letters") {
			t.Errorf("a relay topic for dead letters: %+v", created)
		}
		// change returns the error code and the message.
		change := func(group, name, value string, op kmsg.IncrementalAlterConfigOp) (int16, string) {
			t.Helper()
			req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value, Op: op}},
			}}}
			resp, err := req.RequestWith(t.Context(), cl)
			if err != nil {
				t.Fatal(err)
			}
			if r := resp.Resources[0]; r.ErrorMessage != nil {
				return r.ErrorCode, *r.ErrorMessage
			}
			return resp.Resources[0].ErrorCode, ""
		}
		const set = kmsg.IncrementalAlterConfigOpSet
		if code, text := change("jobs", groupconfig.DeadLetterTopic, "dlq.jobs", set); code != 0 {
			t.Fatalf("a topic that does not exist yet: %d %s", code, text)
		}
		// Topics with an ACL are closed to all that it does not allow.
		if _, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").Topics("dlq.guarded", "dlq.jobs").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			group, name, value string
			op                 kmsg.IncrementalAlterConfigOp
			code               int16
			text               string
		}{
			{"jobs", groupconfig.DeadLetterTopic, " dlq.guarded ", set, 29, "needs WRITE on the dead letter topic dlq.guarded."},
			{"other", groupconfig.DeadLetterTopic, "dlq.jobs", set, 29, "needs WRITE"},
			{"jobs", groupconfig.DeadLetterTopic, "dlq.relay", set, 40, "is a relay topic"},
			{"jobs", groupconfig.DeadLetterTopic, "out", set, 40, "must start with dlq."},
			{strings.Repeat("g", 1025), groupconfig.CopyRecord, "true", set, 42, "at most 1024 bytes"},
			{"jobs", groupconfig.RetryBackoff, "10, 20", set, 0, ""}, // the dead letter topic stays, so this needs no WRITE
			{"jobs", groupconfig.RetryBackoff, "30", kmsg.IncrementalAlterConfigOpAppend, 0, ""},
		} {
			if code, text := change(c.group, c.name, c.value, c.op); code != c.code || !strings.Contains(text, c.text) {
				t.Errorf("%s=%s: got %d %q, want %d %q", c.name, c.value, code, text, c.code, c.text)
			}
		}

		c.StopBroker(1)
		c.StartBroker(1)
		describe := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "jobs"}}}
		resp, err := describe.RequestWith(t.Context(), cl)
		if err != nil {
			t.Fatal(err)
		}
		var own []string
		for _, e := range resp.Resources[0].Configs {
			if e.Source == kmsg.ConfigSourceGroupConfig {
				own = append(own, e.Name+"="+*e.Value)
			}
		}
		if got, want := strings.Join(own, " "), "errors.deadletterqueue.topic.name=dlq.jobs gracchus.retry.backoff.ms=10,20,30"; got != want {
			t.Errorf("after a restart the group has %q, want %q", got, want)
		}
	})
}

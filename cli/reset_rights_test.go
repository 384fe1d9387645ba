package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestResetChangesNothingIfOneTopicIsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useCluster(t, simulator.User("alice", "secret"),
			simulator.Property("authorizer.class.name", aclAuthorizer), simulator.Property("allow.everyone.if.no.acl.found", "true"))
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte(`security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";`), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(connect.FileVariable, file)
		for _, topic := range []string{"open", "closed"} {
			succeedLine(t, "", "topic create "+topic)
			succeedLine(t, "a\n", "produce "+topic)
		}
		succeedLine(t, "", "group reset-offsets g --topic open --topic closed --to-earliest --execute")
		succeedLine(t, "", "acl add --allow-principal User:alice --topic closed --operation Describe")
		const toEnd = "group reset-offsets g --all-topics --to-latest"
		refused(t, exit.Denied, "topic closed", strings.Fields(toEnd+" --execute")...)
		wantParts(t, succeedLine(t, "", toEnd).out, "open 0 0 1 0")
	})
}

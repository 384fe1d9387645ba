package cli

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestResetChangesNothingIfOneTopicIsUnreadable(t *testing.T) {
	useBroker(t, "authorizer.class.name="+aclAuthorizer, "allow.everyone.if.no.acl.found=true")
	for _, topic := range []string{"open", "closed"} {
		succeedLine(t, "", "topic create "+topic)
		succeedLine(t, "a\n", "produce "+topic)
	}
	succeedLine(t, "", "group reset-offsets g --topic open --topic closed --to-earliest --execute")
	succeedLine(t, "", "acl add --allow-principal User:ANONYMOUS --topic closed --operation Describe")
	const toEnd = "group reset-offsets g --all-topics --to-latest"
	refused(t, exit.Denied, "topic closed", strings.Fields(toEnd+" --execute")...)
	wantParts(t, succeedLine(t, "", toEnd).out, "open\t0\t0\t1\t0")
}

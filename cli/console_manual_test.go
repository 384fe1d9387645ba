package cli

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
)

func TestACLCommandsOfTheConsolesManual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page, err := os.ReadFile("../docs/reference/rights.md")
		if err != nil {
			t.Fatal(err)
		}
		useBroker(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
		ran := 0
		for line := range strings.Lines(string(page)) {
			if strings.HasPrefix(line, "gracchus acl ") {
				if got := run(t, "", strings.Fields(strings.ReplaceAll(line, "'", ""))[1:]...); got.code != 0 {
					t.Errorf("%s: %+v", line, got)
				}
				ran++
			}
		}
		if ran < 6 {
			t.Errorf("docs/reference/rights.md has only %d commands for ACLs", ran)
		}
	})
}

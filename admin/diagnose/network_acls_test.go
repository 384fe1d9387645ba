package diagnose

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/security/acl"
)

func TestIgnoredNetworkACLs(t *testing.T) {
	acls := acl.NetworkReport{Allows: []string{"a"}, Denies: []string{"d"}, Malformed: []string{"m"}}
	got := IgnoredNetworkACLs(acls, []int32{2, 3})
	if len(got) != 1 || got[0].Total != 2 || !strings.Contains(got[0].What, "brokers 2, 3") {
		t.Errorf("got %+v", got)
	}
	if got := IgnoredNetworkACLs(acls, nil); len(got) > 0 {
		t.Errorf("without such brokers: %+v", got)
	}
	if got := IgnoredNetworkACLs(acl.NetworkReport{}, []int32{2}); len(got) > 0 {
		t.Errorf("without such ACLs: %+v", got)
	}
}

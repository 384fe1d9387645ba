package apply

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

// The first ACL of the cluster can take the user's right to change ACLs, and so can the removal of one.
func TestACLsOfTheClusterChangeInOneRequest(t *testing.T) {
	var all []admin.ACL
	add := func(resource kmsg.ACLResourceType, permission kmsg.ACLPermissionType) {
		principal := fmt.Sprint("User:", len(all))
		all = append(all, admin.NewACL(admin.ACLFilter{Principal: &principal, ResourceType: resource, PermissionType: permission}))
	}
	add(kmsg.ACLResourceTypeTopic, kmsg.ACLPermissionTypeAllow)
	for range aclsPerRequest + 1 {
		add(kmsg.ACLResourceTypeCluster, kmsg.ACLPermissionTypeAllow)
		add(kmsg.ACLResourceTypeTopic, kmsg.ACLPermissionTypeDeny)
	}
	describe := func(requests [][]admin.ACL) (texts []string) {
		for _, r := range requests {
			texts = append(texts, fmt.Sprint(len(r), " ", r[0].Permission, " ", r[0].ResourceType))
		}
		return texts
	}
	guards, grants := splitACLs(all)
	got := describe(slices.Concat(grants, guards))
	if want := []string{"1 ALLOW TOPIC", "1000 DENY TOPIC", "1 DENY TOPIC", "1001 ALLOW CLUSTER"}; !slices.Equal(got, want) {
		t.Errorf("the requests have %q", got)
	}
}

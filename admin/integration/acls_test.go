package integration

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

func TestCreateFindAndDeleteACLs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		ctx := t.Context()
		read := func(principal string) admin.ACL {
			return admin.NewACL(admin.ACLFilter{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: new("orders-"), ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
				Principal: &principal, Host: new("*"), Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
		all := admin.ACLFilter{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
		must(t, admin.CreateACLs(ctx, c.client, []admin.ACL{read("User:bob"), read("User:alice")}))
		found, err := admin.FindACLs(ctx, c.client, []admin.ACLFilter{all, all})
		if err != nil || len(found) != 2 {
			t.Fatalf("found %+v and %v, want each of two ACLs once", found, err)
		}
		expect(t, "User:alice ALLOW READ orders- PREFIXED", found[0].Principal, found[0].Permission, found[0].Operation, found[0].ResourceName, found[0].PatternType)

		expect(t, "true", errors.Is(admin.DeleteACLs(ctx, c.connect("guest"), found), kerr.ClusterAuthorizationFailed))
		must(t, admin.DeleteACLs(ctx, c.client, found[:1]))
		found, err = admin.FindACLs(ctx, c.client, []admin.ACLFilter{all})
		if err != nil || len(found) != 1 || found[0].Principal != "User:bob" {
			t.Errorf("found %+v and %v, want only the ACL of bob", found, err)
		}
	})
}

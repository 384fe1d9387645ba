package acls

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

func TestParseRefusesMalformedNetworks(t *testing.T) {
	for host, want := range map[string]error{"10.0.0.0/8": nil, "example.com": nil, "10.0.0.0/33": kerr.InvalidRequest} {
		_, err := Parse(&kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:a", Host: host, Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
		})
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", host, err, want)
		}
	}
}

func TestStartNamesNetworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := zkmetatest.Embedded(t)
		earlier := open(t, server)
		defer earlier.close()
		if err := earlier.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, host := range []string{"10.0.0.0/8", "10.0.0.0/33", "10.9.9.9"} {
			b := binding(acl.Literal, "t", "a", acl.Allow)
			b.Host = host
			earlier.create(b)
		}
		s := open(t, server)
		defer s.close()
		var log strings.Builder
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{
			`allow access from whole networks" count=1 acls="Allow Read for User:a from 10.0.0.0/8 on Literal Topic t"`,
			`replace them" count=1 acls="Allow Read for User:a from 10.0.0.0/33 on`,
		} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log lacks %s:\n%s", want, &log)
			}
		}
	})
}

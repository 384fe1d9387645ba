package mirror

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// serveACL is one of two brokers of a source. It denies a principal the topic t.
func serveACL(conn net.Conn, principal string) {
	defer conn.Close()
	responses := map[kmsg.Key]kmsg.Response{
		kmsg.ApiVersions: &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 8}, {ApiKey: kmsg.DescribeACLs.Int16(), MaxVersion: 1}, {ApiKey: kmsg.DescribeConfigs.Int16()}}},
		kmsg.DescribeConfigs: &kmsg.DescribeConfigsResponse{},
		kmsg.Metadata: &kmsg.MetadataResponse{ClusterID: new("source"), Brokers: []kmsg.MetadataResponseBroker{
			{NodeID: 1, Host: "127.0.0.1", Port: 1}, {NodeID: 2, Host: "127.0.0.1", Port: 2}}},
		kmsg.DescribeACLs: &kmsg.DescribeACLsResponse{Resources: []kmsg.DescribeACLsResponseResource{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			ACLs: []kmsg.DescribeACLsResponseResourceACL{{Principal: principal, Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeDeny}}}}},
	}
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		req := make([]byte, size)
		io.ReadFull(conn, req)
		resp := responses[kmsg.Key(req[1])]
		resp.SetVersion(int16(req[3]))
		frame := resp.AppendTo(req[:8]) // both headers end with the correlation id
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		conn.Write(frame)
	}
}

func TestACLsThatCannotBeCopied(t *testing.T) {
	dir := t.TempDir()
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded", "gracchus.mirror.sources.dir": dir})
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "old.properties"), []byte("bootstrap.servers=127.0.0.1:1"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for want, byAddress := range map[string]map[string]string{
		"do not have the same ACLs": {"127.0.0.1:1": "User:ann", "127.0.0.1:2": "User:bob"},
		"cannot store or enforce":   {"127.0.0.1:1": "Role:guests", "127.0.0.1:2": "Role:guests"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := Manager{cfg: &Config{Settings: settings, ACLs: acls.New(&zkmeta.ACLs{}, acl.Policy{}, nil)}}
			m.cfg.Dial = func(_ context.Context, address string) (net.Conn, error) {
				client, server := net.Pipe()
				go serveACL(server, byAddress[address])
				return client, nil
			}
			if got := m.PreviewACLs(t.Context(), "old"); !strings.Contains(got.Error, want) {
				t.Errorf("got %+v, want %q", got, want)
			}
		})
	}
}

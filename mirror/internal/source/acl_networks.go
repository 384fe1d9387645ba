package source

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// The host of an ACL can be a network, such as 10.0.0.0/8. A mirror copies such an ACL only if both clusters enforce it. An Allow that
// the source ignores would let more clients in here, and so would a Deny that this cluster ignores.

// firstApiVersionsWithFeatures is the first version of ApiVersions that lists features. Every source has it, because it came before
// Kafka 2.8.
const firstApiVersionsWithFeatures = 3

// HasNetworks reports whether a usable ACL names a network.
func (a ACLs) HasNetworks() bool {
	for b := range a.Usable {
		if acl.NamesNetwork(b.Host) {
			return true
		}
	}
	return false
}

// WithoutNetworks returns a copy in which the ACLs for networks are unusable. cluster says which cluster ignores them.
func (a ACLs) WithoutNetworks(cluster string) ACLs {
	without := ACLs{Usable: maps.Clone(a.Usable), Unusable: maps.Clone(a.Unusable)}
	for b := range a.Usable {
		if acl.NamesNetwork(b.Host) {
			delete(without.Usable, b)
			without.Unusable[fmt.Sprintf("%v (a broker of %s ignores networks)", b, cluster)] = b.Permission != acl.Allow
		}
	}
	return without
}

// EnforcesNetworks reports whether all brokers of the source enforce ACLs for networks. Any one of them can tell.
func (c Config) EnforcesNetworks(ctx context.Context, m *Metadata) (enforces bool, err error) {
	err = errors.New("the source names no broker")
	for _, address := range m.Brokers {
		enforces, err = c.askForNetworks(ctx, address)
		if err == nil {
			break
		}
	}
	return enforces, err
}

// askForNetworks needs a Conn, because a Client sends ApiVersions only in version 0, which has no features.
func (c Config) askForNetworks(ctx context.Context, address string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := c.Connect(ctx, address, func(int) {})
	if err != nil {
		return false, err
	}
	defer conn.Close()
	if _, err := conn.Metadata(ctx, []string{}); err != nil { // checks the cluster id
		return false, err
	}
	conn.versions[kmsg.ApiVersions] = firstApiVersionsWithFeatures
	response, err := conn.send(ctx, &kmsg.ApiVersionsRequest{ClientSoftwareName: "gracchus", ClientSoftwareVersion: "1"})
	if err != nil {
		return false, err
	}
	versions := response.(*kmsg.ApiVersionsResponse)
	return feature.ClusterEnforcesNetworks(versions), ErrorForCode(versions.ErrorCode)
}

package zkmeta

import (
	"encoding/base64"
	"errors"

	"github.com/gracchus-mq/gracchus/protocol"
)

// ClusterIDPath is the znode with the cluster id, which the first broker of the cluster generates.
const ClusterIDPath = "/cluster/id"

// NewClusterID generates a cluster id as Kafka does: the 16 bytes of a random UUID in
// base64url without padding, 22 characters.
func NewClusterID() string {
	id := protocol.NewUUID()
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// EncodeClusterID returns the znode's JSON. Kafka writes its version as the string "1", although other znodes have a number there.
func EncodeClusterID(id string) ([]byte, error) {
	if id == "" {
		return nil, errors.New("cluster id is empty")
	}
	return encodeJSON(struct {
		Version string `json:"version"`
		ID      string `json:"id"`
	}{"1", id})
}

// DecodeClusterID returns the id in the znode's JSON. The error is a *MalformedError.
func DecodeClusterID(data []byte) (string, error) {
	return decode(ClusterIDPath, data, func(r reader) string {
		id := field[string](r, "id")
		if id == "" {
			r.failf("the id is empty")
		}
		return id
	})
}

package zkmeta

import (
	"errors"

	"github.com/gracchus-mq/gracchus/protocol"
)

// delegationTokensPath is the parent of the delegation tokens, which are named by their ids.
const delegationTokensPath = "/delegation_token/tokens"

// DelegationTokenChanges has the notifications of changed delegation tokens. Their data is
// the token's id.
var DelegationTokenChanges = ChangesNode{Path: "/delegation_token/token_changes", Prefix: "token_change_"}

// DelegationToken is what ZooKeeper has about a delegation token. The secret with which
// clients authenticate is not there: brokers compute it from the id and a secret key that they share.
type DelegationToken struct {
	ID        string
	Owner     protocol.Principal
	Requester protocol.Principal // who has created it for Owner
	Renewers  []protocol.Principal
	IssuedMS  int64
	ExpiresMS int64
	MaxMS     int64 // the latest time to which it can be renewed
}

// Encode returns the node's data in version 3 of Kafka's format. Principals are URL-encoded there, as EncodeEntityName does it.
func (t DelegationToken) Encode() ([]byte, error) {
	if t.ID == "" || t.Owner == (protocol.Principal{}) || t.Requester == (protocol.Principal{}) {
		return nil, errors.New("a delegation token needs an id, an owner and a requester")
	}
	renewers := make([]string, len(t.Renewers))
	for i, r := range t.Renewers {
		renewers[i] = EncodeEntityName(r.String())
	}
	return encodeJSON(struct {
		Version   int      `json:"version"`
		Owner     string   `json:"owner"`
		Requester string   `json:"tokenRequester"`
		Renewers  []string `json:"renewers"`
		IssuedMS  int64    `json:"issueTimestamp"`
		MaxMS     int64    `json:"maxTimestamp"`
		ExpiresMS int64    `json:"expiryTimestamp"`
		ID        string   `json:"tokenId"`
	}{
		Version:   3,
		Owner:     EncodeEntityName(t.Owner.String()),
		Requester: EncodeEntityName(t.Requester.String()),
		Renewers:  renewers,
		IssuedMS:  t.IssuedMS,
		MaxMS:     t.MaxMS,
		ExpiresMS: t.ExpiresMS,
		ID:        t.ID,
	})
}

// DecodeDelegationToken reads the data of a token's node in the versions 1 to 3. The error is
// a *MalformedError.
func DecodeDelegationToken(id string, data []byte) (DelegationToken, error) {
	return decode(delegationTokensPath+"/"+id, data, func(r reader) DelegationToken {
		t := readDelegationToken(r)
		if t.ID != id {
			r.failf("tokenId is %q", t.ID)
		}
		return t
	})
}

// readDelegationToken reads the required keys of the JSON object.
func readDelegationToken(r reader) (t DelegationToken) {
	version := r.version(1, 3)
	t.ID = field[string](r, "tokenId")
	t.Owner = r.principal("owner", field[string](r, "owner"))
	t.Requester = t.Owner // older versions have no separate requester
	if version >= 3 {
		t.Requester = r.principal("tokenRequester", field[string](r, "tokenRequester"))
	}
	for _, renewer := range field[[]string](r, "renewers") {
		t.Renewers = append(t.Renewers, r.principal("renewers", renewer))
	}
	t.IssuedMS = field[int64](r, "issueTimestamp")
	t.MaxMS = field[int64](r, "maxTimestamp")
	t.ExpiresMS = field[int64](r, "expiryTimestamp")
	return t
}

// principal decodes a URL-encoded principal. key is its JSON key, for the error.
func (r reader) principal(key, encoded string) (p protocol.Principal) {
	name, err := DecodeEntityName(encoded)
	if err == nil {
		p, err = protocol.ParsePrincipal(name)
	}
	if err != nil {
		r.failf("%q: %w", key, err)
	}
	return p
}

package sharestatus

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Sometimes a member of a share group must get a record alone, while it holds no other record from any broker. The broker with
// that record then "claims" the member: it asks the other brokers to give the member nothing meanwhile.

// ClaimPrefix begins the name of a command that carries a [Claim]. Its value is a [Claimed]. Only brokers may send it.
const ClaimPrefix = "gracchus.share.claim."

// Claim asks a broker to give a member no records for a few seconds. The sender can then give the member a record while
// the member holds no other.
type Claim struct {
	Member string
	Broker int32  // the sender
	ID     uint64 // the sender repeats the request while the claim lasts, with the same ID
	End    bool   // this request ends the claim, so the member may get records again
}

// Claimed is a broker's response to a [Claim].
type Claimed struct {
	// Free means that the member holds no record from this broker, and gets none while the claim lasts.
	Free bool `json:"free"`
	// Served means that the member's session on this broker has had records.
	Served bool `json:"served"`
}

// Name returns the name of the setting. It has the member's id in hexadecimal, because an id need not be UTF-8.
func (c Claim) Name() string {
	return fmt.Sprintf("%s%d:%d:%t:%x", ClaimPrefix, c.Broker, c.ID, c.End, c.Member)
}

// ParseClaim is the inverse of [Claim.Name].
func ParseClaim(name string) (c Claim, ok bool) {
	const longest = 200
	rest, ok := strings.CutPrefix(name, ClaimPrefix)
	fields := strings.SplitN(rest, ":", 4)
	if !ok || len(name) > longest || len(fields) < 4 {
		return c, false
	}
	broker, brokerErr := strconv.ParseUint(fields[0], 10, 31) // 31 bits fit into an int32
	id, idErr := strconv.ParseUint(fields[1], 10, 64)
	end, endErr := strconv.ParseBool(fields[2])
	member, memberErr := hex.DecodeString(fields[3])
	c = Claim{Member: string(member), Broker: int32(broker), ID: id, End: end}
	return c, errors.Join(brokerErr, idErr, endErr, memberErr) == nil
}

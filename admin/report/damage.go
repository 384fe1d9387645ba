package report

import (
	"encoding/json"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// DamagePrefix begins the name of the report on a broker's damaged files and its scrubber. A DamageQuery follows.
const DamagePrefix = "gracchus.damage."

// MaxDamage is the most entries of open damage in one DamageList.
const MaxDamage = 2000

// DamageQuery selects what a broker reports, and says what it should do first.
type DamageQuery struct {
	Topic string `json:"topic,omitempty"` // "" selects all, and the files that belong to no topic
	// Scrub makes the query a command: the broker begins to check its replicas of Topic.
	Scrub bool `json:"scrub,omitempty"`
	// Skip makes the query a command: the leader begins to give up damaged records of Topic.
	Skip *replicastatus.SkipRequest `json:"skip,omitempty"`
}

// ConfigName returns the name of the setting that has the report.
func (q DamageQuery) ConfigName() string {
	encoded, _ := json.Marshal(q) // no field can fail
	return DamagePrefix + string(encoded)
}

// ParseDamageQuery returns the query for the name of a setting. It refuses unknown fields, because a later release may use them
// for other commands.
func ParseDamageQuery(configName string) (q DamageQuery, err error) {
	decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(configName, DamagePrefix)))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&q)
	return q, err
}

// DamageList is one broker's response to a DamageQuery. It has only what the user may see.
type DamageList struct {
	// Denied says that the user may not give the command. An authorization error would be ambiguous, because brokers that do not
	// know this report give it too.
	Denied bool   `json:"denied,omitempty"`
	Error  string `json:"error,omitempty"` // why there is no result

	Damage  []replicastatus.Damage `json:"damage,omitempty"`  // open and recently ended
	Omitted int                    `json:"omitted,omitempty"` // open damage beyond MaxDamage
	Scrubs  []replicastatus.Scrub  `json:"scrubs,omitempty"`  // the running and the recent checks of topics
	Skips   []replicastatus.Skip   `json:"skips,omitempty"`   // the latest of each partition, if the query names a topic
	// Directories is empty if the user has no DESCRIBE right on the cluster.
	Directories []replicastatus.Directory `json:"directories,omitempty"`
}

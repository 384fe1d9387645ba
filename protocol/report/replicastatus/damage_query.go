package replicastatus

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
	Skip *SkipRequest `json:"skip,omitempty"`
}

// ConfigName returns the name of the setting that has the report.
func (q DamageQuery) ConfigName() string { return encodeQuery(DamagePrefix, q) }

// ParseDamageQuery is the inverse of [DamageQuery.ConfigName].
func ParseDamageQuery(name string) (DamageQuery, error) {
	return parseQuery[DamageQuery](DamagePrefix, name)
}

// DamageList is one broker's response to a DamageQuery. It has only what the user may see.
type DamageList struct {
	Denied bool   `json:"denied,omitempty"` // the user may not give the command
	Error  string `json:"error,omitempty"`  // why there is no result

	Damage  []Damage `json:"damage,omitempty"`  // open and recently ended
	Omitted int      `json:"omitted,omitempty"` // open damage beyond MaxDamage
	Scrubs  []Scrub  `json:"scrubs,omitempty"`  // the running and the recent checks of topics
	Skips   []Skip   `json:"skips,omitempty"`   // the latest of each partition, if the query names a topic
	// Directories is empty if the user has no DESCRIBE right on the cluster.
	Directories []Directory `json:"directories,omitempty"`
}

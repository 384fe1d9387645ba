package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// OwnPrefix begins the names of the settings that Gracchus adds to Kafka's.
const OwnPrefix = "gracchus."

// movesPrefix begins the notes and locks of the commands that move partitions. Brokers only store them.
const movesPrefix = OwnPrefix + "moves."

// ThrottleRates are the settings of brokers that exist only while they run. Brokers show no type for them.
var ThrottleRates = []string{
	"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second",
}

// UnknownSettings finds the dynamic broker settings that begin with OwnPrefix and are not known. Other names may belong
// to a plugin. If no name is known, no Gracchus broker has responded, and it finds nothing.
func UnknownSettings(known, dynamic []string) (problems []Problem) {
	if len(known) == 0 {
		return nil
	}
	for _, name := range dynamic {
		if !strings.HasPrefix(name, OwnPrefix) || strings.HasPrefix(name, movesPrefix) || slices.Contains(known, name) {
			continue
		}
		if name == mirrorconfig.OldProducerIDs {
			continue // the brokers need it again after an upgrade
		}
		do := "Remove it with --delete-config of gracchus config alter broker."
		if i := slices.IndexFunc(known, func(k string) bool { return properties.Near(name, k) }); i >= 0 {
			do = fmt.Sprintf("Set %s instead, and remove the wrong name with --delete-config of gracchus config alter broker.", known[i])
		}
		problems = append(problems, Problem{Level: Warning, Check: CheckUnknownSetting,
			What: fmt.Sprintf("The brokers do not know the setting %s, so it has no effect.", name), Do: do})
	}
	return problems
}

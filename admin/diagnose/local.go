package diagnose

import (
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Local has the facts about a broker that only the broker itself knows.
type Local struct {
	Broker       int32
	Disks        []Disk
	SetAside     []SetAside                // files with committed records that a truncation has removed from a replica
	Damage       []replicastatus.Damage    // open and recently ended
	Scrubbed     []replicastatus.Directory // how well the log directories are checked
	RefusedLogs  []RefusedLog              // logs with another topic's id
	ZooKeeper    ZooKeeper
	Failover     Failover
	Logins       FailedLogins
	Certificates []Certificate
	Secrets      []RefusedSecret // changed Kubernetes Secrets that the broker's pod has not applied
	Budgets      []FullBudget
	Restore      []Problem    // topics of the whole cluster that wait for a decision after a restore from a backup
	OpenFiles    int64        // negative if unknown
	MaxOpenFiles int64        // 0 if unknown
	Store        *RemoteStore // nil if tiered storage is off
	AllowsFaults bool         // tests may cause faults
}

// Problems finds what is wrong with the broker itself. It leaves out Restore, Failover and Logins, which concern the whole
// cluster.
func (l *Local) Problems(now time.Time) []Problem {
	problems := ZooKeepers([]ZooKeeper{l.ZooKeeper})
	problems = append(problems, Disks(l.Disks)...)
	problems = append(problems, damagedFiles(l.Broker, l.Damage, now)...)
	problems = append(problems, scrubbedDisks(l.Broker, l.Scrubbed)...)
	problems = append(problems, setAsideRecords(l.Broker, l.SetAside)...)
	problems = append(problems, refusedReplicas(l.Broker, l.RefusedLogs)...)
	problems = append(problems, Certificates(now, l.Certificates)...)
	for _, s := range l.Secrets {
		problems = append(problems, s.problem())
	}
	for _, b := range l.Budgets {
		problems = append(problems, b.problem(l.Broker))
	}
	if l.AllowsFaults {
		problems = append(problems, faultsAllowed(l.Broker))
	}
	name := fmt.Sprintf("Broker %d", l.Broker)
	wording := openFilesWording{whoHasFiles: name, whoIsLimited: name}
	return append(problems, openFiles(wording, l.OpenFiles, l.MaxOpenFiles)...)
}

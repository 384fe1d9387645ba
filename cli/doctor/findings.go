package doctor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineBrokers asks the brokers what they know to be wrong, as the console does.
func (r *Report) examineBrokers(ctx context.Context, cl *client.Client, brokers []int32) {
	ctx, cancel := progress.WithTimeout(ctx, limit)
	defer cancel()
	f := admin.BrokerFindings(ctx, cl.Client, brokers)
	r.reported, r.failover = f.Own, f.Failover
	for _, gap := range f.Gaps {
		r.skip(gap.What, gap.Err)
	}
	problems := f.Problems()
	r.add(problems, "")
	has := func(checks ...diagnose.Check) bool {
		return slices.ContainsFunc(problems, func(p diagnose.Problem) bool { return slices.Contains(checks, p.Check) })
	}
	if f.Dirs > 0 && !has(diagnose.CheckFullDisk, diagnose.CheckFailedDisk) {
		r.good("There is room in %s.", text.CountAs(f.Dirs, "log directory", "log directories"))
	}
	if len(f.Own) > 0 && !has(diagnose.CheckZooKeeper, diagnose.CheckSlowDisk, diagnose.CheckCertificate, diagnose.CheckRefusedSecret, diagnose.CheckOpenFiles) {
		r.good("%s nothing wrong with ZooKeeper, the speed of disks, certificates or open files.", text.CountAs(len(f.Own), "broker finds", "brokers find"))
	}
	if f.LagKnown && len(f.Lag) == 0 {
		r.good("No group has a lag that has grown for minutes.")
	}
	for _, eviction := range f.Failover.History(time.Now()) {
		r.good("Earlier: %s", eviction)
	}
}

// addOf is add for the problems of a broker. It leaves out those of a kind that the broker has reported itself.
func (r *Report) addOf(broker int32, problems []diagnose.Problem, good string) {
	if len(problems) > 0 {
		good = ""
	}
	r.add(slices.DeleteFunc(problems, func(p diagnose.Problem) bool {
		return slices.ContainsFunc(r.reported[broker], func(q diagnose.Problem) bool { return q.Check == p.Check && q.Level == p.Level })
	}), good)
}

// examineCertificates looks at the certificates that the brokers have shown to this client.
func (r *Report) examineCertificates(shown map[int32]diagnose.Certificate) {
	fine := len(shown) > 0
	for _, id := range slices.Sorted(maps.Keys(shown)) {
		problems := diagnose.Certificates(time.Now(), []diagnose.Certificate{shown[id]})
		fine = fine && len(problems) == 0
		r.addOf(id, problems, "")
	}
	if fine {
		r.good("The brokers' certificates stay valid for weeks.")
	}
}

package broker

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/reporter"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/storage"
)

// diagnosis returns what only this broker knows about itself, for gracchus doctor and the console.
func (p *parts) diagnosis() diagnose.Local {
	l := diagnose.Local{
		Broker:    p.id,
		OpenFiles: -1, // unknown, unless it is set below
		Restore:   p.review.Problems(),
		ZooKeeper: diagnose.ZooKeeper{Broker: p.id, Servers: p.zkConnection.String(), Latency: p.zk.Session().Latency()},
	}
	if since, disconnected := p.zk.Session().DisconnectedSince(); disconnected {
		l.ZooKeeper.Lost = max(time.Since(since), time.Second) // never 0, which would mean "connected"
	}
	for _, d := range p.store.Directories.Health() {
		l.Disks = append(l.Disks, diagnose.Disk{
			Broker:   p.id,
			Path:     d.Path,
			Total:    d.Total,
			Free:     d.Free,
			Err:      d.Err,
			Hangs:    d.Hangs,
			Longest:  d.Longest,
			SyncTime: d.SyncTime,
			Volatile: p.isVolatile(d),
		})
	}
	l.Damage = append(p.store.Damage.Current(), p.store.Damage.Ended()...)
	l.Scrubbed = p.store.Scrubber.Directories()
	l.SetAside = reporter.SetAsideOf(p.store.Directories.AsideFiles()) // files with the records that truncations have removed
	l.Budgets = p.budgets.Recent()
	l.Failover = reporter.FailoverOf(p.failover.Status())
	l.Logins = p.logins.Failures()                         // the brokers at which this one cannot authenticate
	l.Store = reporter.StoreOf(p.settings.Broker().Remote) // the remote store of tiered storage
	for _, log := range p.replicas.Roles.RefusedLogs() {
		l.RefusedLogs = append(l.RefusedLogs, diagnose.RefusedLog(log))
	}
	l.AllowsFaults = p.faults != nil
	endpoints := p.certificates.All()
	for _, name := range slices.Sorted(maps.Keys(endpoints)) {
		for _, c := range endpoints[name].Server().Certificates {
			l.Certificates = append(l.Certificates, diagnose.CertificateOf(c.Leaf, fmt.Sprintf("listener %s of broker %d", name, p.id)))
		}
	}
	if p.refusedSecrets != nil { // only in a pod of the Helm chart: the Kubernetes Secrets that could not be applied
		l.Secrets = p.refusedSecrets()
	}
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil {
		l.MaxOpenFiles = int64(min(limit.Cur, 1<<40)) // "no limit" is a huge number, which could overflow an int64
	}
	if open, err := web.OpenFiles(); err == nil {
		l.OpenFiles = int64(open)
	}
	return l
}

// isVolatile returns the value for diagnose.Disk.Volatile. It does not touch a disk that has failed or hangs.
func (p *parts) isVolatile(d storage.DirHealth) bool {
	if d.Err != nil || d.Hangs || p.env.IsInMemory == nil {
		return false
	}
	return p.settings.Topic(nil).Durable && p.env.IsInMemory(d.Path)
}

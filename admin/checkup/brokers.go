package checkup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// checkAddresses comes first: it fills e.visits and e.reached, which the other checks of brokers use.

// Visit is what a client finds at the advertised address of a broker.
type Visit struct {
	Broker      diagnose.Broker
	Certificate *diagnose.Certificate // nil if the broker has shown none
	Stranger    string                // who responds there instead, such as "another cluster"; "" if nobody does
}

var errUnreached = errors.New("there was no response at the advertised address")

// ping visits a broker with an ApiVersions request. It is the default for the function e.Visit.
func (e *examination) ping(ctx context.Context, b diagnose.Broker) Visit {
	_, b.Err = e.Client.Broker(int(b.ID)).Request(ctx, kmsg.NewPtrApiVersionsRequest())
	return Visit{Broker: b}
}

// checkAddresses visits all brokers at once.
func (e *examination) checkAddresses(ctx context.Context) (o outcome) {
	ctx, cancel := context.WithTimeout(ctx, e.VisitLimit)
	defer cancel()
	e.visits, _ = admin.AskAll(e.Metadata.Brokers, func(b kmsg.MetadataResponseBroker) (Visit, error) {
		// A visit that fails is a result too. It has its error in Visit.Broker.Err.
		return e.Visit(ctx, diagnose.Broker{ID: b.NodeID, Address: admin.Address(b)}), nil
	})
	slices.SortFunc(e.visits, func(a, b Visit) int { return cmp.Compare(a.Broker.ID, b.Broker.ID) })
	var brokers []diagnose.Broker
	for _, v := range e.visits {
		brokers = append(brokers, v.Broker)
		switch {
		case v.Stranger != "":
			o.problems = append(o.problems, diagnose.WrongBroker(v.Broker, v.Stranger))
		case v.Broker.Err == nil:
			e.reached = append(e.reached, v.Broker.ID)
		}
	}
	o.add(diagnose.Brokers(e.Server, brokers))
	if len(o.problems) == 0 {
		o.say("Clients reach %s at the addresses that the cluster gives them.", text.Count(len(brokers), "broker"))
	}
	return o
}

func (e *examination) unreached() []int32 {
	return lists.Without(admin.BrokerIDs(e.Metadata), e.reached)
}

func (e *examination) checkReports(ctx context.Context) (o outcome) {
	ctx, cancel := progress.WithTimeout(ctx, e.Patience)
	defer cancel()
	f := admin.BrokerFindings(ctx, e.Client, e.reached)
	// A report can show that a different broker responds at an address.
	for _, v := range e.visits {
		if slices.Contains(f.Strangers, v.Broker.ID) {
			o.problems = append(o.problems, diagnose.WrongBroker(v.Broker, "another broker"))
		}
	}
	o.add(f.Problems())
	e.reports = f
	e.lostZooKeeper = slices.ContainsFunc(o.problems, diagnose.Problem.IsLostZooKeeper)

	o.unknownFacts = f.UnknownFacts
	unreached := e.unreached()
	if len(unreached) > 0 {
		o.skip(admin.ReportSubjects+" "+diagnose.BrokerNames(unreached), errUnreached)
	}
	// Say what is fine, but only about things that were really checked.
	has := func(checks ...diagnose.Check) bool {
		return slices.ContainsFunc(o.problems, func(p diagnose.Problem) bool { return slices.Contains(checks, p.Check) })
	}
	if f.Dirs > 0 && !has(diagnose.CheckFullDisk, diagnose.CheckFailedDisk) {
		o.say("There is room in %s.", text.CountAs(f.Dirs, "log directory", "log directories"))
	}
	e.hasOpenDamage = has(diagnose.CheckDamagedFiles)
	if len(f.Scrubbed) > 0 && !e.hasOpenDamage {
		o.say("%s of no open damage: %s.", text.CountAs(len(f.Scrubbed), "broker knows", "brokers know"), diagnose.LastChecks(f.Scrubbed))
	}
	ofHosts := []diagnose.Check{
		diagnose.CheckZooKeeper, diagnose.CheckSlowDisk, diagnose.CheckCertificate, diagnose.CheckRefusedSecret, diagnose.CheckOpenFiles,
	}
	selfChecked := len(f.Own) // Own has an entry for each broker that has checked itself, even without problems
	if selfChecked > 0 && !has(ofHosts...) {
		o.say("%s nothing wrong with ZooKeeper, the speed of disks, certificates or open files.",
			text.CountAs(selfChecked, "broker finds", "brokers find"))
	}
	if f.LagKnown && len(unreached) == 0 && len(f.Lag) == 0 {
		o.say("No group has a lag that has grown for minutes.")
	}
	return o
}

// checkCertificates looks at the certificates that the brokers have shown to this client.
func (e *examination) checkCertificates(context.Context) (o outcome) {
	shown, wrong := 0, 0
	for _, v := range e.visits {
		if v.Certificate == nil {
			continue
		}
		problems := diagnose.Certificates(time.Now(), []diagnose.Certificate{*v.Certificate})
		shown++
		wrong += len(problems)
		alreadyReported := e.reports.Own[v.Broker.ID]
		o.add(withoutKinds(problems, alreadyReported)) // the same kind of problem must not appear twice
	}
	if shown > 0 && wrong == 0 {
		o.say("The brokers' certificates stay valid for weeks.")
	}
	return o
}

// checkSettings looks for misspelt names among the dynamic settings of brokers, and at the mirrors that these settings define.
func (e *examination) checkSettings(ctx context.Context) outcome {
	asking, cancel := context.WithTimeout(ctx, e.Patience)
	defer cancel()
	names, err := admin.ReadSettingNames(asking, e.Client, e.reached)
	namesComplete := err == nil
	o := e.checkMirrors(ctx, names, namesComplete)
	o.skip("the names of some settings of brokers", err)
	o.add(diagnose.UnknownSettings(names))
	return o
}

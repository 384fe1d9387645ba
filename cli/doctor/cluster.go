package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineCluster looks at the cluster as its clients do. An error means that no client can start.
func (r *Report) examineCluster(ctx context.Context, cfg *client.Config) error {
	ctx, cancel := progress.WithTimeout(ctx, 3*limit)
	defer cancel()
	connected, cancelConnect := context.WithTimeout(ctx, limit)
	defer cancelConnect()
	cl, err := cfg.Connect(connected, kgo.RetryTimeoutFn(retryTimeout))
	if err != nil {
		return err
	}
	defer cl.Close()
	server, seed := cl.Server, cl.SeedBrokers()[0]
	metadata, err := admin.Metadata(ctx, seed) // the addresses of the other brokers can be wrong
	if err != nil {
		return err
	}
	if len(metadata.Brokers) == 0 {
		r.Problems = append(r.Problems, diagnose.NoBrokers(server))
		return nil
	}
	r.good("The cluster responds at %s.", server)
	running := admin.BrokerIDs(metadata)

	reached, certificates := r.examineAddresses(ctx, cfg, server, metadata)
	r.examineBrokers(ctx, cl, reached)
	r.examineCertificates(certificates)
	waits := r.askWaits(ctx, cl.Client, reached)
	metadata = waits.WithoutLeaders(metadata)
	if slices.ContainsFunc(r.Problems, diagnose.Problem.IsLostZooKeeper) {
		r.examinePartitions(ctx, withoutZooKeeper{}, withoutZooKeeper{}, metadata, diagnose.Running(running, reached, r.Problems), waits)
		r.skip("tiered storage, relay topics and queues", errNoZooKeeper)
		r.examineTransactions(ctx, cl, metadata)
		return nil
	}
	r.examinePartitions(ctx, cl, seed, metadata, running, waits)
	names, _ := admin.ReadSettingNames(ctx, cl.Client, reached)
	r.add(diagnose.UnknownSettings(names), "")
	ownRetention := r.examineMirrors(ctx, cl.Client, names.Dynamic)
	reachable := *metadata
	reachable.Brokers = slices.DeleteFunc(slices.Clone(metadata.Brokers), func(b kmsg.MetadataResponseBroker) bool { return !slices.Contains(reached, b.NodeID) })
	topics := admin.TopicQuery{Client: cl.Client, Metadata: &reachable}
	r.examineMirrorSupport(ctx, topics, names.HasGracchus(), ownRetention)
	r.examineRelays(ctx, topics)
	r.examineTiering(ctx, topics)
	if len(reached) > 0 {
		r.examineQueues(ctx, cl, reached, len(running)-len(reached))
		r.examineTransactions(ctx, cl, metadata)
	}
	return nil
}

var errNoZooKeeper = errors.New("brokers without ZooKeeper cannot read settings")

// withoutZooKeeper refuses the requests that would wait until ZooKeeper is back.
type withoutZooKeeper struct{}

func (withoutZooKeeper) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return nil, errNoZooKeeper
}

// visit is what a client finds at the advertised address of a broker.
type visit struct {
	broker      diagnose.Broker
	certificate *diagnose.Certificate
	stranger    string // why another broker seems to respond there, or ""
}

// examineAddresses connects to every broker at its advertised address. It returns the brokers that
// respond there, and the certificates that brokers have shown.
func (r *Report) examineAddresses(ctx context.Context, cfg *client.Config, server string, metadata *kmsg.MetadataResponse) (reached []int32, certificates map[int32]diagnose.Certificate) {
	visits, _ := admin.AskAll(metadata.Brokers, func(b kmsg.MetadataResponseBroker) (visit, error) {
		return visitBroker(ctx, cfg, b, metadata.ClusterID), nil // a visit has its error
	})
	var brokers []diagnose.Broker
	certificates = map[int32]diagnose.Certificate{}
	var strangers []diagnose.Problem
	for _, v := range visits {
		brokers = append(brokers, v.broker)
		if v.certificate != nil {
			certificates[v.broker.ID] = *v.certificate
		}
		switch {
		case v.stranger != "":
			strangers = append(strangers, diagnose.WrongBroker(v.broker, v.stranger))
		case v.broker.Err == nil:
			reached = append(reached, v.broker.ID)
		}
	}
	r.add(strangers, "")
	good := ""
	if len(strangers) == 0 {
		good = fmt.Sprintf("Clients reach %s at the addresses that the cluster gives them.", text.Count(len(brokers), "broker"))
	}
	r.add(diagnose.Brokers(server, brokers), good)
	return reached, certificates
}

func visitBroker(ctx context.Context, cfg *client.Config, b kmsg.MetadataResponseBroker, cluster *string) (v visit) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	v.broker = diagnose.Broker{ID: b.NodeID, Address: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))}
	there := *cfg
	there.Servers = []string{v.broker.Address}
	where := fmt.Sprintf("broker %d at %s", b.NodeID, v.broker.Address)
	conn, err := there.Dial(ctx, v.broker.Address)
	if err != nil {
		v.certificate, v.broker.Err = refused(err, where), err
		return v
	}
	v.certificate = shown(conn, where)
	conn.Close()
	cl, err := there.Connect(ctx)
	if err != nil {
		v.broker.Err = err
		return v
	}
	defer cl.Close()
	seed := cl.SeedBrokers()[0]
	resp, err := admin.Brokers(ctx, seed)
	switch {
	case err != nil:
		v.broker.Err = err
		return v
	case cluster != nil && resp.ClusterID != nil && *resp.ClusterID != *cluster:
		v.stranger = "another cluster"
		return v
	}
	// Only the broker itself responds to this request.
	if _, err := admin.BrokerSettings(ctx, seed, b.NodeID, "broker.id"); errors.Is(err, kerr.InvalidRequest) {
		v.stranger = "another broker"
	}
	return v
}

// examinePartitions looks for replicas that are missing.
func (r *Report) examinePartitions(ctx context.Context, cl, settingsFrom kmsg.Requestor, metadata *kmsg.MetadataResponse, running []int32, waits admin.Waits) {
	partitions, err := admin.Partitions(ctx, cl, settingsFrom, metadata)
	if err != nil {
		r.skip("min.insync.replicas of the topics", err)
	}
	partitions = waits.AddTo(partitions)
	count, topics := 0, map[string]bool{}
	for p := range partitions {
		count++
		topics[p.Topic] = true
	}
	if len(topics) == 0 {
		r.good("There are no topics yet.")
		return
	}
	r.add(diagnose.Partitions(running, partitions), fmt.Sprintf("All replicas of %s in %s are in sync.", text.Count(count, "partition"), text.Count(len(topics), "topic")))
	r.add(diagnose.QueueState(len(running), partitions), "")
}

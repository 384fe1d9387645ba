package mirrors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file collects the brokers' reports about mirrors.

var (
	// ErrNotFound means that the cluster has no mirror with the given name.
	ErrNotFound = errors.New("does not exist")
	// ErrUnsupported means that a broker has no reports about mirrors, as Apache Kafka.
	ErrUnsupported = fmt.Errorf("it lacks the feature %s; replace it", feature.Mirror)

	errNoController = errors.New("the cluster has no controller now; try again")
)

// statusTimeout is how long a broker that hangs may delay the reports of the others.
const statusTimeout = 8 * time.Second

// ask requests the named report from all brokers. It also returns the id of the controller. The failure of a single broker is
// in the Err of its result. Only missing rights, or missing metadata, fail the whole call.
func ask[T any](ctx context.Context, client *kgo.Client, reportName string) (_ []admin.Reported[T], controller int32, _ error) {
	metadata, err := admin.Brokers(ctx, client)
	if err != nil {
		return nil, -1, err
	}
	all, errs := admin.AskAll(slices.Sorted(slices.Values(admin.BrokerIDs(metadata))), func(id int32) (admin.Reported[T], error) {
		name := strconv.Itoa(int(id))
		got := report.Ask[T](ctx, client.Broker(int(id)).Request, kmsg.ConfigResourceTypeBroker, reportName, name)[name]
		if errors.Is(got.Err, report.ErrMissing) {
			got.Err = ErrUnsupported
		}
		return admin.Reported[T]{Broker: id, Report: got.Report, Err: got.Err}, got.Err
	})
	if errors.Is(errors.Join(errs...), kerr.ClusterAuthorizationFailed) {
		err = apierror.New(kerr.ClusterAuthorizationFailed, "mirrors need DescribeConfigs on the cluster, "+
			"and changes also need Alter and AlterConfigs on it")
	}
	return all, metadata.ControllerID, err
}

// All describes all mirrors.
func All(ctx context.Context, client *kgo.Client) ([]*Mirror, error) {
	stored, reports, err := status(ctx, client)
	if err != nil {
		return nil, err
	}
	return merge(stored, reports), nil
}

// status returns the definitions of the mirrors, which only the controller reports, and the status reports of all brokers.
func status(ctx context.Context, client *kgo.Client) (*mirrorstatus.Stored, []admin.Reported[mirrorstatus.Broker], error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	reports, controller, err := ask[mirrorstatus.Broker](ctx, client, mirrorstatus.ConfigName)
	if err != nil {
		return nil, nil, err
	}
	for _, r := range reports {
		if r.Broker != controller {
			continue
		}
		switch stored := r.Report.Stored; {
		case r.Err != nil:
			return nil, nil, fmt.Errorf("the controller, broker %d: %w", controller, r.Err)
		case stored != nil && stored.Error != "":
			return nil, nil, fmt.Errorf("the controller cannot read the mirrors in ZooKeeper: %s", stored.Error)
		case stored != nil:
			return stored, reports, nil
		}
	}
	return nil, nil, errNoController // no broker has reported the definitions
}

// Find describes one mirror.
func Find(ctx context.Context, client *kgo.Client, name string) (*Mirror, error) {
	all, err := All(ctx, client)
	if err != nil {
		return nil, err
	}
	return mirrorNamed(all, name)
}

func mirrorNamed(all []*Mirror, name string) (*Mirror, error) {
	if i := slices.IndexFunc(all, func(m *Mirror) bool { return m.Name == name }); i >= 0 {
		return all[i], nil
	}
	return nil, fmt.Errorf("mirror %s %w; gracchus mirror describe lists all", name, ErrNotFound)
}

// Refresh is like Find, but all brokers first compare this cluster with the source again.
func Refresh(ctx context.Context, client *kgo.Client, name string) (*Mirror, error) {
	rounds, _, err := ask[mirrorstatus.Round](ctx, client, mirrorstatus.RefreshPrefix+name)
	if err != nil {
		return nil, err
	}
	stored, reports, err := status(ctx, client)
	if err != nil {
		return nil, err
	}
	for i := range reports {
		r := &reports[i]
		// A broker's report has its last round for each mirror. Replace the round of this mirror by the fresh one. Keep the rounds of
		// the other mirrors: if one of them copies the ACLs, the description of this mirror needs that mirror's round.
		j := slices.IndexFunc(rounds, func(fresh admin.Reported[mirrorstatus.Round]) bool { return fresh.Broker == r.Broker })
		if j < 0 { // the broker has no fresh round, and its old one must not pass for one
			delete(r.Report.Rounds, name)
			continue
		}
		if r.Err == nil {
			r.Err = rounds[j].Err
		}
		if r.Report.Rounds == nil {
			r.Report.Rounds = map[string]mirrorstatus.Round{}
		}
		r.Report.Rounds[name] = rounds[j].Report
	}
	return mirrorNamed(merge(stored, reports), name)
}

// Probe checks that all brokers reach the same source. It returns what the last broker has found there, and the number of brokers.
func Probe(ctx context.Context, client *kgo.Client, name string) (found mirrorstatus.Probe, brokers int, _ error) {
	probes, _, err := ask[mirrorstatus.Probe](ctx, client, mirrorstatus.ProbePrefix+name)
	if err != nil {
		return found, 0, err
	}
	failed, clusters := byText{}, byText{} // the brokers, grouped by their error and by the cluster id; add ignores an empty text
	for _, p := range probes {
		found = p.Report
		if p.Err != nil {
			found.Error = p.Err.Error()
		}
		failed.add(found.Error, p.Broker)
		clusters.add(found.ClusterID, p.Broker)
	}
	switch {
	case len(failed) > 0:
		err = errors.New(strings.Join(failed.list(), "; "))
	case len(clusters) != 1:
		err = fmt.Errorf("the brokers reach different clusters (%s); give all of them the same %s.properties",
			strings.Join(clusters.list(), "; "), name)
	}
	return found, len(probes), err
}

// Matching returns the name of a mirror whose pattern matches the topic, or "". The first parameter has the settings of any
// one broker. That is enough, because mirrors are defined in the settings that all brokers share.
func Matching(broker admin.ConfigValues, topic string) string {
	settings := map[string]string{}
	for name, value := range broker {
		settings[name] = value.Text()
	}
	for name, m := range mirrorconfig.Parse(settings) {
		if m.Topics.MatchesTopic(topic) {
			return name
		}
	}
	return ""
}

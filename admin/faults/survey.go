package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol/fault"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// ErrNotFound means that a fault, a broker or a member does not exist.
var ErrNotFound = errors.New("not found")

func notFound(format string, args ...any) error {
	return &explain.Error{Text: fmt.Sprintf(format, args...), Err: ErrNotFound}
}

// brokerPatience is how long a broker may take for its report. It is longer than a broker waits for ZooKeeper.
const brokerPatience = 6 * time.Second

// survey is what the brokers say about faults. A broker that does not respond is only in the field brokers, because a test may have
// crashed it.
type survey struct {
	brokers    []int32 // all that are registered
	allowing   []int32
	forbidding []int32
	faults     []fault.Fault
}

// takeSurvey asks all brokers. It returns an error unless at least one of them allows faults.
func takeSurvey(ctx context.Context, client *kgo.Client) (s survey, err error) {
	err = retry(ctx, func() error {
		s, err = askBrokers(ctx, client)
		return err
	})
	if err == nil && len(s.allowing) == 0 {
		err = s.checkAllAllow()
	}
	return s, err
}

// checkAllowed is takeSurvey for a function that causes a fault. No broker may forbid that.
func checkAllowed(ctx context.Context, client *kgo.Client) (survey, error) {
	s, err := takeSurvey(ctx, client)
	if err != nil {
		return s, err
	}
	return s, s.checkAllAllow()
}

func (s *survey) checkAllAllow() error {
	if len(s.forbidding) == 0 {
		return nil
	}
	return fmt.Errorf("faults are not allowed on %s; if this cluster is for tests, start each broker with %s=true, "+
		"which Kafka ignores", diagnose.BrokerNames(s.forbidding), fault.EnableSetting)
}

// askBrokers returns an error if no broker responds.
func askBrokers(ctx context.Context, client *kgo.Client) (survey, error) {
	metadata, err := admin.Brokers(ctx, client)
	if err != nil {
		return survey{}, err
	}
	s := survey{brokers: admin.BrokerIDs(metadata)}
	reports, errs := admin.AskAll(s.brokers, func(id int32) (fault.Report, error) { return askBroker(ctx, client.Broker(int(id))) })
	err = kerr.BrokerNotAvailable // the result if the metadata has no broker
	for i, id := range s.brokers {
		switch {
		case errs[i] != nil:
			err = fmt.Errorf("broker %d: %w", id, errs[i])
		case reports[i].Allowed:
			s.allowing = append(s.allowing, id)
			s.faults = reports[i].Faults
		default:
			s.forbidding = append(s.forbidding, id)
		}
	}
	if len(s.allowing)+len(s.forbidding) == 0 {
		return survey{}, err
	}
	return s, nil
}

// askBroker returns a broker's report. That of Kafka is empty.
func askBroker(ctx context.Context, broker kmsg.Requestor) (fault.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerPatience)
	defer cancel()
	const thisBroker = "" // any broker takes this name
	got := report.Ask[fault.Report](ctx, broker.Request, kmsg.ConfigResourceTypeBroker, fault.ReportName, thisBroker)[thisBroker]
	switch {
	case errors.Is(got.Err, report.ErrMissing):
		return fault.Report{}, nil
	case admin.IsDenial(got.Err):
		return fault.Report{}, &explain.Error{Text: "faults need the right DESCRIBE_CONFIGS on the cluster", Err: got.Err}
	case got.Report.Error != "":
		return fault.Report{}, errors.New(got.Report.Error)
	}
	return got.Report, got.Err
}

// permanent is an error after which retry gives up at once.
type permanent struct{ error }

// retry repeats a step until it succeeds, an ACL forbids it, or its error is permanent. Other errors are expected, because a
// test disturbs the cluster meanwhile. When ctx ends, retry returns the last error that is not due to that.
func retry(ctx context.Context, step func() error) error {
	pauses := backoff.Policy{First: 2 * time.Millisecond, Max: 100 * time.Millisecond}
	var last error
	for pause := pauses.First; ; pause = pauses.Next(pause) {
		err := step()
		if final, ok := errors.AsType[permanent](err); ok {
			return final.error
		}
		if err == nil || admin.IsDenial(err) {
			return err
		}
		if last == nil || !hasEnded(ctx) {
			last = err
		}
		if async.Sleep(ctx, pause) != nil {
			return last
		}
	}
}

// hasEnded reports whether ctx has ended. A connection can notice the deadline a moment before the context does.
func hasEnded(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || (limited && !time.Now().Before(deadline))
}

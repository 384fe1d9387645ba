package console

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	adminexplain "github.com/gracchus-mq/gracchus/admin/explain"
)

// problem is an error page. Handlers return it as an error.
type problem struct {
	status  int
	title   string
	text    string
	reloads bool // the page reloads itself soon
}

func (p problem) Error() string { return p.title }

var errBusy = problem{
	status: http.StatusServiceUnavailable,
	title:  "The console is busy",
	text:   "Others are reading pages or messages. Try again soon.",
}

func asProblem(err error) problem {
	if p, ok := errors.AsType[problem](err); ok {
		return p
	}
	status := http.StatusBadGateway // the console is a client of the cluster, so other errors come from there
	if admin.IsDenial(err) {
		status = http.StatusForbidden
	}
	return problem{status: status, title: "This page cannot be shown", text: sentence(explain(err))}
}

// explain says in words what an error of the console's Kafka client means. The text has no final period, so it can be a part
// of a sentence.
func explain(err error) string {
	var (
		kafka   *kerr.Error
		network net.Error
		parts   *kadm.ShardErrors // the errors of a request that went to several brokers
	)
	switch {
	case admin.IsDenial(err):
		return "the ACLs do not allow this user to see it"
	case errors.As(err, &parts) && len(parts.Errs) > 0:
		first := parts.Errs[0]
		return "from " + brokerName(first.Broker.NodeID) + ", " + explain(first.Err)
	case errors.Is(err, context.DeadlineExceeded) || (errors.As(err, &network) && network.Timeout()):
		return "there was no response in time"
	case errors.Is(err, context.Canceled):
		return "the connection was closed meanwhile"
	case errors.Is(err, kerr.CoordinatorLoadInProgress):
		return "a coordinator is loading, or waits for replicas; the page Problems names such a wait"
	case errors.As(err, &kafka):
		return strings.TrimSuffix(kafka.Description, ".")
	}
	return err.Error()
}

// explainRefusal is like explain, but it keeps the message that a broker has sent with its error code. explain would replace
// that with the general description of the code.
func explainRefusal(err error) string {
	if errors.As(err, new(*adminexplain.Error)) {
		return strings.TrimSuffix(err.Error(), ".")
	}
	return explain(err)
}

// sentence makes a sentence of an explanation.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

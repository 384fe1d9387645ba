package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// BrokerLogins has the principals with which the live brokers log in to each other.
type BrokerLogins struct {
	Logins   []accessstatus.Login
	Complete bool    // every live broker has reported its logins
	Untold   []int32 // the live brokers that have not; Logins has what the others know of them, without a mechanism
	Alone    bool    // there is one live broker; its requests to itself need no right
	Tiered   bool    // a broker has tiered storage, so its principal also needs rights on the topic of the remote metadata
}

// ReadBrokerLogins asks each live broker for the principal with which it logs in to the other brokers. The broker in the parameter from
// provides the list of live brokers.
func ReadBrokerLogins(ctx context.Context, client *kgo.Client, from kmsg.Requestor) BrokerLogins {
	limited, cancel := WarningContext(ctx)
	defer cancel()
	metadata, err := Brokers(limited, from)
	if err != nil {
		return BrokerLogins{}
	}
	ids := BrokerIDs(metadata)
	reports, _ := AskAll(ids, func(id int32) (accessstatus.Broker, error) { // after an error, a report has no login
		name := strconv.Itoa(int(id))
		got := report.Ask[accessstatus.Broker](limited, client.Broker(int(id)).Request, kmsg.ConfigResourceTypeBroker,
			accessstatus.BrokerName, name)
		return got[name].Report, got[name].Err
	})
	brokers := BrokerLogins{Alone: len(ids) == 1}
	for i, r := range reports {
		brokers.Logins = append(brokers.Logins, r.Logins...)
		brokers.Tiered = brokers.Tiered || r.Tiered
		if len(r.Logins) == 0 {
			brokers.Untold = append(brokers.Untold, ids[i])
		}
	}
	brokers.Complete = len(ids) > 0 && len(brokers.Untold) == 0
	if len(brokers.Untold) > 0 {
		seen := loginsSeenBy(ctx, client, lists.Without(ids, brokers.Untold), brokers.Untold)
		brokers.Logins = append(brokers.Logins, seen...)
	}
	return brokers
}

// loginsSeenBy asks some brokers under which principals and addresses the wanted brokers are connected to them. It needs
// Describe on the cluster.
func loginsSeenBy(ctx context.Context, client *kgo.Client, asked, wanted []int32) (logins []accessstatus.Login) {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	for _, r := range Reports[clientstatus.Report](ctx, client, asked, report.Query{Kind: report.Clients}) {
		for _, a := range r.Report.Applications {
			isWanted := slices.ContainsFunc(wanted, func(id int32) bool { return isClientIDOf(id, a.ClientID) })
			if a.Broker && a.Connections > 0 && isWanted {
				seen := accessstatus.Client{Principal: protocol.User(a.User).String(), Host: a.Address}
				logins = append(logins, accessstatus.Login{Client: seen})
			}
		}
	}
	return logins
}

// isClientIDOf reports whether a broker uses this client id, for its fetches or for its other requests.
func isClientIDOf(broker int32, clientID string) bool {
	return clientID == fmt.Sprint(broker) || strings.HasPrefix(clientID, fmt.Sprintf("broker-%d-fetcher-", broker))
}

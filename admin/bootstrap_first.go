package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BootstrapFirst sends requests that any broker can answer to the client's bootstrap server, which has responded before. The client
// itself takes turns among all brokers. One that is silent would then use up the short time of a check.
type BootstrapFirst struct{ Client *kgo.Client }

// Request lets the client choose a broker if the bootstrap server fails.
func (b BootstrapFirst) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := b.Client.SeedBrokers()[0].Request(ctx, req)
	if err == nil || ctx.Err() != nil {
		return resp, err
	}
	return b.Client.Request(ctx, req)
}

package outages

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// redialer is a wire for a broker that may be dead or silent. It connects when it is used, and again after an error.
type redialer struct {
	addr string
	wire *wire.Conn // nil without a connection
}

func (r *redialer) ask(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if r.wire == nil {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", r.addr)
		if err != nil {
			return nil, err
		}
		r.wire = &wire.Conn{Socket: conn}
	}
	w := r.wire
	stop := context.AfterFunc(ctx, func() { w.Close() })
	response, err := w.Ask(request)
	if !stop() || err != nil {
		r.close()
	}
	return response, err
}

func (r *redialer) close() {
	if r.wire != nil {
		r.wire.Close()
		r.wire = nil
	}
}

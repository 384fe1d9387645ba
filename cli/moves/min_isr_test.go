package moves

import (
	"context"
	"encoding/binary"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
)

// laggingConn lets lag change each topic in the responses to DescribeConfigs. It expects one request at a time.
type laggingConn struct {
	net.Conn
	lag     func(*kmsg.DescribeConfigsResponseResource)
	asked   atomic.Pointer[[2]int16] // the key and the version of the last request
	pending []byte
}

func (c *laggingConn) Write(frame []byte) (int, error) {
	c.asked.Store(&[2]int16{int16(binary.BigEndian.Uint16(frame[4:])), int16(binary.BigEndian.Uint16(frame[6:]))})
	return c.Conn.Write(frame)
}

func (c *laggingConn) Read(p []byte) (int, error) {
	if len(c.pending) == 0 {
		frame, err := protocol.ReadFrame(c.Conn, 1<<20, nil)
		if err != nil {
			return 0, err
		}
		const header = 5 // the correlation id, and no tags
		asked := c.asked.Load()
		if resp := (kmsg.DescribeConfigsResponse{Version: asked[1]}); asked[0] == resp.Key() {
			if err := resp.ReadFrom(frame[header:]); err != nil {
				return 0, err
			}
			for i := range resp.Resources {
				if resp.Resources[i].ResourceType == topicConfig {
					c.lag(&resp.Resources[i])
				}
			}
			frame = resp.AppendTo(frame[:header:header])
		}
		c.pending = append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
	}
	n := copy(p, c.pending)
	c.pending = c.pending[n:]
	return n, nil
}

func TestLaggingBrokerDoesNotLoseTheOldMinISR(t *testing.T) {
	for name, lag := range map[string]func(*kmsg.DescribeConfigsResponseResource){
		"it shows the old value":     func(r *kmsg.DescribeConfigsResponseResource) { r.Configs[0].Value = new("2") },
		"it does not know the topic": func(r *kmsg.DescribeConfigsResponseResource) { r.ErrorCode = kerr.UnknownTopicOrPartition.Code },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				brokers := simulator.Start(t, simulator.Brokers(2))
				var lags atomic.Bool // for the next response, whichever broker the client asks
				client := brokers.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := brokers.Dial(ctx, network, address)
					if err != nil {
						return nil, err
					}
					return &laggingConn{Conn: conn, lag: func(r *kmsg.DescribeConfigsResponseResource) {
						if lags.Swap(false) {
							lag(r)
						}
					}}, nil
				}))
				simulator.CreateTopicOnBrokers(t, client, "t", "2", 1)
				c := Cluster{Client: client, Timeout: time.Minute}
				keeper := MinISRKeeper{c}
				poll.Until(t, "both brokers know the topic", func() bool {
					shown, err := keeper.readAgreed(t.Context(), "t")
					return err == nil && shown.exists()
				})
				lags.Store(true)
				if err := c.retry(t.Context(), func() error { return keeper.lowerTopic(t.Context(), "t", 1) }); err != nil {
					t.Fatal(err)
				}
				if found, err := c.MinISRs(t.Context(), []string{"t"}); err != nil || found["t"].Value != 1 {
					t.Fatalf("the setting was not lowered: the topic has %+v, error %v", found["t"], err)
				}
				lags.Store(true)
				if err := keeper.Restore(t.Context()); err != nil {
					t.Fatal(err)
				}
				if lags.Load() {
					t.Fatal("no broker has lagged")
				}
				if found, err := c.MinISRs(t.Context(), []string{"t"}); err != nil || found["t"].Value != 2 {
					t.Errorf("the topic has %+v: %v", found["t"], err)
				}
			})
		})
	}
}

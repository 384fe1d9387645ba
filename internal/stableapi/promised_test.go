// Package stableapi lists the Go API that docs/reference/compatibility.md promises, with the type of each name. If a name goes
// or changes its type, the list does not compile. Then change the code back, and not the list.
package stableapi

import (
	"context"
	"crypto/tls"
	"log/slog"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/config"
)

// All of package brokertest.
var (
	_ func(testing.TB, ...brokertest.Option) *brokertest.Cluster = brokertest.Start

	_ func() brokertest.Option               = brokertest.AllowFaults
	_ func(int) brokertest.Option            = brokertest.Brokers
	_ func(string, string) brokertest.Option = brokertest.Property
	_ func() brokertest.Option               = brokertest.TLS
	_ func(string, int) brokertest.Option    = brokertest.Topic
	_ func(string, string) brokertest.Option = brokertest.User

	cluster brokertest.Cluster

	_ string      = cluster.Addr
	_ []string    = cluster.Addrs
	_ *tls.Config = cluster.TLS
	_ string      = cluster.TLSFile

	_ func(testing.TB) *brokertest.Cluster = cluster.For
	_ func(int)                            = cluster.StartBroker
	_ func(int)                            = cluster.StopBroker
	_ func(int)                            = cluster.CrashBroker
	_ func(string, int32) int              = cluster.MoveLeader
	_ func(string, string)                 = cluster.RemoveMember

	_ func(brokertest.Requests, time.Duration) *brokertest.Fault = cluster.DelayResponses
	_ func(brokertest.Requests) *brokertest.Fault                = cluster.LoseResponses
	_ func(brokertest.Requests, string) *brokertest.Fault        = cluster.RefuseRequests

	requests brokertest.Requests

	_ string = requests.Name
	_ string = requests.Topic
	_ string = requests.Group
	_ string = requests.ClientID
	_ int    = requests.Count
	_ int    = brokertest.Always

	fault brokertest.Fault

	_ func() = fault.Clear
	_ func() = fault.Wait
)

// What the example of package broker shows.
var (
	_ func(*slog.Logger) broker.Env                              = broker.HostEnv
	_ func(*config.Settings, broker.Env) (*broker.Broker, error) = broker.New
	_ func(*broker.Broker, context.Context) error                = (*broker.Broker).Start
	_ func(*broker.Broker, context.Context) error                = (*broker.Broker).Stop
	_ func(*broker.Broker) broker.Info                           = (*broker.Broker).Info
	_ []config.Listener                                          = broker.Info{}.Endpoints
	_ func(config.Listener) string                               = config.Listener.Address
)

// What the examples of package config show.
var (
	_ func(map[string]string) (*config.Settings, config.Report, error) = config.Parse

	_ func(*config.Settings) *config.Broker                   = (*config.Settings).Broker
	_ func(*config.Settings, map[string]string) *config.Topic = (*config.Settings).Topic

	_ []string      = config.Report{}.Unknown
	_ config.Topics = config.Broker{}.Topics
	_ int32         = config.Topics{}.NumPartitions
	_ int64         = config.Topic{}.RetentionMS
)

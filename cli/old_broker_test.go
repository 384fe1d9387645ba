package cli

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/protocol"
)

// startOldBroker returns the address of a proxy for broker 1. It offers only the requests of an old release of Kafka.
func startOldBroker(t *testing.T, c *simulator.Cluster, release *kversion.Versions) string {
	t.Helper()
	l, err := c.Clients.Listen(newAddress())
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { l.Close(); serving.Wait() })
	serving.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { proxyAsOldBroker(client, l.Addr().String(), c, release) })
		}
	})
	return l.Addr().String()
}

// proxyAsOldBroker passes on one request after the other. It puts its own address into the responses.
func proxyAsOldBroker(client net.Conn, own string, c *simulator.Cluster, release *kversion.Versions) {
	defer client.Close()
	server, err := c.Clients.Dial(c.T.Context(), firstBroker)
	if err != nil {
		return
	}
	defer server.Close()
	encoded := func(address string) []byte {
		a := netip.MustParseAddrPort(address)
		return binary.BigEndian.AppendUint32([]byte(a.Addr().String()), uint32(a.Port()))
	}
	send := func(to net.Conn, frame []byte) error {
		_, err := to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
		return err
	}
	for {
		request, err := protocol.ReadFrame(client, 1<<20, nil)
		if err != nil || send(server, request) != nil {
			return
		}
		response, err := protocol.ReadFrame(server, 1<<20, nil)
		if err != nil {
			return
		}
		versions := kmsg.ApiVersionsResponse{Version: int16(binary.BigEndian.Uint16(request[2:]))}
		if int16(binary.BigEndian.Uint16(request)) == versions.Key() && versions.ReadFrom(response[4:]) == nil && versions.ErrorCode == 0 {
			offered := versions.ApiKeys
			versions.ApiKeys, versions.FinalizedFeatures = nil, nil
			for _, k := range offered {
				if highest, ok := release.LookupMaxKeyVersion(k.ApiKey); ok {
					k.MaxVersion = min(k.MaxVersion, highest)
					versions.ApiKeys = append(versions.ApiKeys, k)
				}
			}
			response = versions.AppendTo(response[:4:4])
		}
		if send(client, bytes.ReplaceAll(response, encoded(firstBroker), encoded(own))) != nil {
			return
		}
	}
}

// Each command names the release that it needs, and that release has the request.
func TestCommandsWithOldBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useBroker(t)
		expect(t, "created topic t with 1 partition and 1 replica\n", "", "topic", "create", "t")
		expect(t, "", "a\n", "produce", "t")
		expect(t, "a\n", "", "consume", "t", "--group", "g", "--from-beginning", "--max-messages", "1")
		for _, tt := range []struct {
			command, says string
			lacks, has    *kversion.Versions
		}{
			{"topic alter t --partitions 3", "Kafka 1.0", kversion.V0_11_0(), kversion.V1_0_0()},
			{"topic alter t --replication-factor 1", "Kafka 2.4", kversion.V2_3_0(), kversion.V2_4_0()},
			{"topic elect t", "Kafka 2.2", kversion.V2_1_0(), kversion.V2_2_0()},
			{"topic move-disk t --broker 1 --to /d", "Kafka 1.0", kversion.V0_11_0(), kversion.V1_0_0()},
			{"group delete-offsets g --topic t", "Kafka 2.4", kversion.V2_3_0(), kversion.V2_4_0()},
			{"group delete g", "Kafka 1.1", kversion.V1_0_0(), kversion.V1_1_0()},
			{"config describe user u", "2.6 for quotas", kversion.V2_5_0(), kversion.V2_6_0()},
			{"config alter user u --add-config producer_byte_rate=1", "2.6 for quotas", kversion.V2_5_0(), kversion.V2_6_0()},
			{"token list", "Kafka 1.1", kversion.V1_0_0(), kversion.V1_1_0()},
			{"user list", "Kafka 2.7", kversion.V2_6_0(), kversion.V2_7_0()},
			{"txn list", "Kafka 3.0", kversion.V2_8_0(), kversion.V3_0_0()},
			{"cluster balance", "Kafka 2.4", kversion.V2_3_0(), kversion.V2_4_0()},
		} {
			with := func(release *kversion.Versions) result {
				return run(t, "", append(strings.Fields(tt.command), "--bootstrap-server", startOldBroker(t, c, release))...)
			}
			if got := with(tt.lacks); got.code != exit.Failed || !strings.Contains(got.err, "too old") || !strings.Contains(got.err, tt.says) || connect.MissingRequest().MatchString(got.err) {
				t.Errorf("%s: exit code %d and %q, want a plain error with %q", tt.command, got.code, got.err, tt.says)
			}
			if got := with(tt.has); strings.Contains(got.err, "too old") {
				t.Errorf("%s fails with the release that it names: %q", tt.command, got.err)
			}
		}
	})
}

// Daily work needs only the requests of Kafka 0.11.
func TestDailyWorkWithKafka011(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Setenv(connect.ServersVariable, startOldBroker(t, useBroker(t), kversion.V0_11_0()))
		for _, command := range []string{
			"topic create t", "produce t", "consume t --exit", "consume t --group g --from-beginning --max-messages 1", "topic describe t", "topic list",
			"group list", "group describe g", "group reset-offsets g --all-topics --to-earliest --execute", "cluster",
			"config alter topic t --add-config retention.ms=5000000", "config describe topic t", "topic trim t --empty --execute", "topic delete t",
		} {
			if got := run(t, "a\n", strings.Fields(command)...); got.code != 0 || connect.MissingRequest().MatchString(got.err) {
				t.Errorf("%s: exit code %d and %q", command, got.code, got.err)
			}
		}
	})
}

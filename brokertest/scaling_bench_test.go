//go:build unix

package brokertest_test

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/brokertest"
)

// BenchmarkScaling creates 1,000 and 10,000 quotas, SCRAM users and topics. It reports the processor
// time for each of them, which should be the same for both numbers. The time includes the client.
//
//	go test ./brokertest -run '^$' -bench Scaling -benchtime 1x
func BenchmarkScaling(b *testing.B) {
	for _, work := range []struct {
		name       string
		create     func(b *testing.B, client *kgo.Client, names []string) error
		perRequest int
		restart    bool
	}{
		{"quotas", createQuotas, 1, false},
		{"users", createUsers, 1, false},
		{"topics", createTopics, 1, true},
		{"topics-in-one-request", createTopics, 10_000, false},
	} {
		for _, n := range []int{1000, 10_000} {
			b.Run(fmt.Sprintf("%s/%d", work.name, n), func(b *testing.B) {
				names := make([]string, n)
				for i := range names {
					names[i] = fmt.Sprint("team.orders-", i) // the dot needs a check for colliding topics
				}
				for b.Loop() {
					cluster := brokertest.Start(b)
					client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addr), kgo.RequestTimeoutOverhead(10*time.Minute))
					if err != nil {
						b.Fatal(err)
					}
					reportProcessorTime(b, "create", n, func() {
						for i := 0; i < n && err == nil; i += work.perRequest {
							err = work.create(b, client, names[i:min(n, i+work.perRequest)])
						}
					})
					client.Close()
					if err != nil {
						b.Fatal(err)
					}
					if work.restart {
						cluster.StopBroker(1)
						reportProcessorTime(b, "start", n, func() { cluster.StartBroker(1) })
					}
				}
			})
		}
	}
}

// reportProcessorTime reports what do takes for each of n items, in the process and in the kernel.
func reportProcessorTime(b *testing.B, step string, n int, do func()) {
	var before, after syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	do()
	if err := errors.Join(err, syscall.Getrusage(syscall.RUSAGE_SELF, &after)); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(after.Utime.Nano()-before.Utime.Nano())/1e3/float64(n), step+"-user-µs/item")
	b.ReportMetric(float64(after.Stime.Nano()-before.Stime.Nano())/1e3/float64(n), step+"-system-µs/item")
}

func createQuotas(b *testing.B, client *kgo.Client, names []string) error {
	var entries []kadm.AlterClientQuotaEntry
	for _, name := range names {
		entries = append(entries, kadm.AlterClientQuotaEntry{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &name}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
		})
	}
	results, err := kadm.NewClient(client).AlterClientQuotas(b.Context(), entries)
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	return err
}

func createUsers(b *testing.B, client *kgo.Client, names []string) error {
	var users []kadm.UpsertSCRAM
	for _, name := range names {
		users = append(users, kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Salt: []byte(name), SaltedPassword: make([]byte, 32)})
	}
	results, err := kadm.NewClient(client).AlterUserSCRAMs(b.Context(), nil, users)
	return errors.Join(err, results.Error())
}

func createTopics(b *testing.B, client *kgo.Client, names []string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 600_000
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
	}
	resp, err := req.RequestWith(b.Context(), client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		err = errors.Join(err, kerr.ErrorForCode(t.ErrorCode))
	}
	return err
}

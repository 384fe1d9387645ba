package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestClientsPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		connect := func(clientID string) *kgo.Client {
			client, err := c.connect(t.Context(), "", "", kgo.ClientID(clientID), kgo.SoftwareNameAndVersion("lib", "1.2"))
			if err != nil {
				t.Fatal(err)
			}
			if err := client.Ping(t.Context()); err != nil {
				t.Fatal(err)
			}
			return client
		}
		shop := connect("<b>shop</b>\x1b\u202e")
		defer shop.Close()
		for i := range 7 {
			topic := fmt.Sprint("t", i)
			if _, err := c.admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
			if err := shop.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 110 {
			connect(fmt.Sprint("job-", i)).Close()
		}
		synctest.Wait()

		c.wants("/clients", `&lt;b&gt;shop&lt;/b&gt;\u001b\u202e lib 1.2 no TLS ANONYMOUS`, "Writes t0 t1 t2 t3 t4 and 2 more",
			"gracchus-console", "112 applications in the last 25 hours", "Page 1 of 2", "Broker 1 started less than 25 hours ago")
		if page := c.get("/clients", http.StatusOK); strings.Contains(page, "<b>shop") {
			t.Error("a client id has become HTML")
		}
		c.wants("/clients?topic=t6", "1 application in", "Writes t0 t1 t2 t3 t6 and 2 more")
		c.wants("/clients?q=JOB-109&user=ANONYMOUS", "1 of 112 applications", "job-109")
		c.wants("/clients?user=nobody", "No application matches.")
		c.wants("/clients?topic=other", "There is no topic other.")

		const second = "second.example:9092"
		c.startBroker(t, map[string]string{
			"broker.id": "2", "listeners": "PLAINTEXT://" + second, "log.dirs": "/a", "metrics.listener": "off", "zookeeper.connect": "broker.example:2181",
		})
		synctest.Wait()
		c.silent.Store(new(second))
		c.wants("/clients?topic=t0", "The clients of broker 2 are missing: there was no response in time.", "shop")
	})
}

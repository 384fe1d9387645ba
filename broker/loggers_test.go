package broker_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// The names of two of Kafka's loggers.
const (
	requestLogger    = "kafka.request.logger"
	controllerLogger = "kafka.controller.KafkaController"
)

// sharedText can be written and read by several goroutines.
type sharedText struct {
	mu sync.Mutex
	b  strings.Builder
}

func (s *sharedText) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *sharedText) take() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.b.Reset()
	return s.b.String()
}

// alterLogger changes the level of a logger, or removes it if the level is "". It returns the error.
func alterLogger(t *testing.T, c *kgo.Client, broker, name, level string) string {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBrokerLogger, broker
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &level}
	if level == "" {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpDelete, nil
	}
	r.Configs = append(r.Configs, change)
	req.Resources = append(req.Resources, r)
	response, err := c.SeedBrokers()[0].Request(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	resp := response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
	if resp.ErrorMessage != nil {
		return fmt.Sprint(resp.ErrorCode, " ", *resp.ErrorMessage)
	}
	return ""
}

// levelsOf returns the levels of all loggers as "name=LEVEL name=LEVEL".
func levelsOf(t *testing.T, c *kgo.Client) string {
	t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBrokerLogger, "1"
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(t.Context(), c)
	if err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatalf("%v, %+v", err, resp)
	}
	text := " "
	for _, l := range resp.Resources[0].Configs {
		if l.Source != kmsg.ConfigSourceDynamicBrokerLoggerConfig {
			t.Errorf("%s has the source %v", l.Name, l.Source)
		}
		text += l.Name + "=" + *l.Value + " "
	}
	return text
}

func TestLoggers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		log := &sharedText{}
		h.Logger = slog.New(slog.NewTextHandler(log, nil))
		b := h.Start(t, nil)
		defer func() { simulator.Stop(t, b) }()
		c := h.Client(t)
		defer c.Close()
		expect := func(want ...string) {
			t.Helper()
			for _, w := range want {
				if got := levelsOf(t, c); !strings.Contains(got, " "+w+" ") {
					t.Errorf("levels are %s, want %s", got, w)
				}
			}
		}
		expect("root=INFO", requestLogger+"=WARN", controllerLogger+"=INFO")
		if text := log.take(); strings.Contains(text, "msg=request ") {
			t.Errorf("requests are logged: %s", text)
		}
		for _, change := range []struct{ broker, name, level, want string }{
			{"1", requestLogger, "DEBUG", ""},
			{"1", controllerLogger, "TRACE", ""},
			{"1", "root", "ERROR", ""},
			{"1", "no.such", "INFO", "40 Logger no.such does not exist!"},
			{"1", "root", "info", "40 Cannot set the log level of root to info as it is not a supported log level. Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN"},
			{"1", "root", "", "42 Removing the log level of the root logger is not allowed"},
			{"2", "root", "INFO", "42 Unexpected node id. Expected 1, but received 2"},
			{"", "root", "INFO", "42 Node id must be an integer, but it is: "},
		} {
			if got := alterLogger(t, c, change.broker, change.name, change.level); got != change.want {
				t.Errorf("%s=%s:\n got %q\nwant %q", change.name, change.level, got, change.want)
			}
		}
		expect("root=ERROR", requestLogger+"=DEBUG", controllerLogger+"=TRACE", "kafka.coordinator.group.GroupCoordinator=ERROR")
		log.take() // the changes of the levels were logged at INFO
		simulator.CreateTopic(t, c, "t", 1, nil)
		synctest.Wait() // a request is logged after its response
		// The only line at INFO is that of the audit log, which no client can silence.
		text := log.take()
		hasOnlyTheChange := strings.Count(text, "level=INFO") == 1 && strings.Contains(text, "level=INFO msg=change ")
		if !strings.Contains(text, "msg=request api=CreateTopics") || !hasOnlyTheChange {
			t.Errorf("the log is %s", text)
		}
		if got := alterLogger(t, c, "1", requestLogger, "") + alterLogger(t, c, "1", controllerLogger, ""); got != "" {
			t.Error(got)
		}
		expect(requestLogger+"=ERROR", controllerLogger+"=ERROR")

		// The levels end with the process.
		simulator.Stop(t, b)
		b = h.Start(t, nil)
		expect("root=INFO", requestLogger+"=WARN", controllerLogger+"=INFO")
	})
}

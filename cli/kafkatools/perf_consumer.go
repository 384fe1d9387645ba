package kafkatools

import (
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/records"
)

var consumerPerfTool = tool{
	valueOptions: connectionOptions + "topic include group num-records messages command-property reporting-interval " +
		"fetch-size socket-buffer-size threads num-fetch-threads",
	optionalValues: "timeout",
	switches:       "from-latest hide-header show-detailed-stats print-metrics",
	run:            runConsumerPerf,
}

func runConsumerPerf(c *call) error {
	c.rename("messages", "num-records") // its name in Kafka 3
	if _, err := c.oneOf("topic", "include"); err != nil {
		return err
	}
	printer, err := perfPrinter(c)
	if err != nil {
		return err
	}
	interval, err := reportingInterval(c)
	if err != nil {
		return err
	}
	properties, err := perfProperties(c, "perf-consumer-client")
	if err != nil {
		return err
	}
	// As in Kafka, only the options choose the group and the start. So a run that borrows the properties file of an application does
	// not move that application's offsets.
	delete(properties, "group.id")
	properties["auto.offset.reset"] = "earliest"
	if c.has("from-latest") {
		properties["auto.offset.reset"] = "latest"
	}
	flags, err := consumeFlags(c, properties)
	if err != nil {
		return err
	}
	if _, err := c.awaitBroker(); err != nil { // the wait for the broker must not count
		return err
	}
	start := reads{traffic: traffic{since: time.Now()}}
	m := &consumerMeter{interval: interval, isDetailed: c.has("show-detailed-stats"), total: start, window: start}
	printer.formatter = &formatter{fields: []field{m.add}}
	if !c.has("hide-header") {
		c.printf("%s\n", m.header())
	}
	if err := consumeRecords(c, flags, records.CustomConsumer{Properties: properties, Assigned: m.assigned}, printer); err != nil {
		return err
	}
	end := m.lastRecordAt
	isIncomplete := m.total.records < printer.limit
	if isIncomplete {
		end = time.Now()
	}
	if isIncomplete && printer.timedOut.Load() { // a signal can also end it early
		c.printf("WARNING: Exiting before consuming the expected number of records: timeout (%d ms) exceeded. "+
			"You can use the --timeout option to increase the timeout.\n", printer.timeout.Milliseconds())
	}
	if !m.isDetailed {
		c.printf("%s, %s, %s\n", perfTime(start.since), perfTime(end), m.figures(m.total, end))
	}
	return nil
}

// perfPrinter returns a printer without a formatter.
func perfPrinter(c *call) (*recordPrinter, error) {
	if err := c.need("num-records"); err != nil {
		return nil, err
	}
	limit, err := c.positive("num-records", 0)
	if err != nil {
		return nil, err
	}
	if c.get("timeout") == "" {
		return &recordPrinter{limit: limit, timeout: 10 * time.Second}, nil
	}
	timeoutMs, err := c.positive("timeout", 0)
	return &recordPrinter{limit: limit, timeout: millis(timeoutMs)}, err
}

// reads counts consumed records.
type reads struct {
	traffic
	joining time.Duration // the wait for the first assignment of the group
}

// consumerMeter has the figures of kafka-consumer-perf-test. total counts from the start, and window from the last printed line.
type consumerMeter struct {
	interval   time.Duration
	isDetailed bool // there is a line for each interval, and none for the total

	mu            sync.Mutex
	total, window reads
	lastRecordAt  time.Time
}

func (m *consumerMeter) header() string {
	const figures = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, " +
		"rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
	if m.isDetailed {
		return "time, threadId, " + figures
	}
	return "start.time, end.time, " + figures
}

func (m *consumerMeter) assigned() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.total.records == 0 {
		m.total.joining = time.Since(m.total.since)
		m.window.joining = m.total.joining
	}
}

// add counts a record. It is the only field of the formatter, and appends a line at the end of an interval.
func (m *consumerMeter) add(line []byte, r *kgo.Record) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.lastRecordAt = now
	m.total.add(len(r.Key) + len(r.Value))
	m.window.add(len(r.Key) + len(r.Value))
	if m.isDetailed && now.Sub(m.window.since) >= m.interval {
		line = fmt.Appendf(line, "%s, 0, %s\n", perfTime(now), m.figures(m.window, now))
		m.window = reads{traffic: traffic{since: now}}
	}
	return line, nil
}

// figures returns the amounts since the start, and the rates and times of a span.
func (m *consumerMeter) figures(span reads, end time.Time) string {
	elapsed := end.Sub(span.since)
	fetching := elapsed - span.joining
	records, megabytes := span.rates(elapsed)
	fetchedRecords, fetchedMegabytes := span.rates(fetching)
	return fmt.Sprintf("%.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f", m.total.megabytes(), megabytes, m.total.records, records,
		span.joining.Milliseconds(), fetching.Milliseconds(), fetchedMegabytes, fetchedRecords)
}

func perfTime(t time.Time) string {
	return fmt.Sprintf("%s:%03d", t.Format(time.DateTime), t.Nanosecond()/int(time.Millisecond))
}

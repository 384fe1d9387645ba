package console

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/gracchus-mq/gracchus/admin/recordjson"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/console/search"
)

// export sends all messages that a search finds as JSON Lines, in the format of "gracchus consume".
func (ms *messages) export(r *request) error {
	if ms.downloads.Acquire(r.Context()) != nil {
		return errBusy
	}
	defer ms.downloads.Release()
	name := r.URL.Query().Get("topic")
	topic, err := search.Open(r.Context(), r.client, name)
	if err != nil {
		return asTopicProblem(name, err)
	}
	page, q, err := parseMessageQuery(r.URL.Query(), topic)
	if err != nil {
		return err
	}
	// parseMessageQuery can restrict q to the first partition, because the page that lists messages cannot merge many. An export reads
	// all partitions, unless the user has named one, or the searched key determines one (page.Guessed).
	if r.URL.Query().Get("partition") == "" && !page.Guessed {
		q.Partitions = nil // all
	}
	ms.setDecoder(r.Context(), topic)
	e := &exporter{response: r.response, topic: topic}
	e.lines.Out = bufio.NewWriterSize(e, 32<<10)
	err = topic.Each(r.Context(), *q, e.message, e.undecoded)
	if err != nil && !e.begun { // nothing has been sent, so the user can still get an error page
		return asTopicProblem(name, err)
	}
	e.end(err)
	return nil
}

// exporter writes one export. For whatever it has to leave out, it writes a line with the field "error".
type exporter struct {
	response http.ResponseWriter
	topic    *search.Topic
	lines    recordjson.Writer // formats the lines, and passes them through a buffer to exporter.Write
	begun    bool              // the browser has got a part of the file

	skipped      int // the number of messages that could not be decoded, and might otherwise have matched
	firstSkipped error
}

// Write sends a part of the file. It sets the HTTP headers only at the first call, so that an earlier failure can still get
// an error page.
func (e *exporter) Write(b []byte) (int, error) {
	if !e.begun {
		e.begun = true
		e.response.Header().Set("Content-Type", "application/x-ndjson")
		// The file name needs no escaping: names of topics have only letters, digits, dots, dashes and underscores.
		e.response.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s.jsonl"`, e.topic.Name))
		// A download gets more time than a page. The call fails only if the server does not support deadlines.
		_ = http.NewResponseController(e.response).SetWriteDeadline(time.Now().Add(downloadLimit))
	}
	return e.response.Write(b)
}

func (e *exporter) message(m records.Copy) error {
	if m.Unreadable != nil {
		return e.problem("the batch at offset %d of partition %d cannot be read: %v", m.Offset, m.Partition, m.Unreadable)
	}
	if m.Record == nil { // the reader does not copy a record with a huge number of headers
		return e.problem("the message at offset %d of partition %d has too many headers; read it with gracchus consume", m.Offset, m.Partition)
	}
	r := recordjson.Record{Record: m.Record}
	const isKey = true
	r.DecodedKey = e.topic.Decoder(m.Record.Key, isKey) // nil unless the bytes name a schema of the registry
	r.DecodedValue = e.topic.Decoder(m.Record.Value, !isKey)
	if m.Transaction != records.Committed {
		r.Transaction = string(m.Transaction)
	}
	e.lines.Write(r)
	return e.lines.Out.WriteByte('\n')
}

// undecoded counts a message that the search had to skip: its raw bytes do not match, and it could not be decoded with its schema
// for a second comparison. The method end reports the count.
func (e *exporter) undecoded(partition int32, offset int64, err error) {
	e.skipped++
	if e.skipped == 1 {
		e.firstSkipped = fmt.Errorf("at offset %d of partition %d: %w", offset, partition, err)
	}
}

// problem writes a line with an error into the file.
func (e *exporter) problem(format string, args ...any) error {
	e.lines.Error(fmt.Sprintf(format, args...))
	return e.lines.Out.WriteByte('\n')
}

// end finishes the file. After a failure it breaks the connection, so that the browser does not take the partial file as complete.
// It ignores the errors of writes, which only mean that the browser has disconnected.
func (e *exporter) end(err error) {
	if e.skipped > 0 {
		_ = e.problem("messages that were only searched as bytes: %d; the first is %v", e.skipped, e.firstSkipped)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		_ = e.problem("the export is incomplete: it took more than %v; use gracchus consume", downloadLimit)
	case err != nil:
		_ = e.problem("the export is incomplete: %s", explain(err))
	}
	_ = e.lines.Out.Flush()
	_, _ = e.Write(nil) // sets the HTTP headers if the file is empty
	if err != nil {
		_ = http.NewResponseController(e.response).Flush()
		panic(http.ErrAbortHandler) // net/http recovers this, and breaks the connection
	}
}

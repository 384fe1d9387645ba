package console

import (
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/console/search"
)

const downloadLimit = 10 * time.Minute // the longest time for a download

// download sends a message's key, value or header as a file. Browsers save it and do not open it.
func (ms *messages) download(r *request) error {
	values := r.URL.Query()
	part := values.Get("part")
	selection, err := selectionForDownload(part, values.Get("header"))
	if err != nil {
		return err
	}
	// Only a few downloads run at once, because the broker keeps the content in memory until a slow browser has all of it.
	if ms.downloads.Acquire(r.Context()) != nil {
		return errBusy
	}
	defer ms.downloads.Release()
	at, m, err := ms.readMessage(r, selection)
	if err != nil {
		return err
	}
	found := m.Key
	switch {
	case part == "value":
		found = m.Value
	case part == "header" && len(m.Headers) > 0:
		found = m.Headers[0].Value
	case part == "header":
		return problem{
			status: http.StatusNotFound,
			title:  "There is no such header",
			text:   fmt.Sprintf("The message has %d headers.", m.MoreHeaders), // no header was selected, so MoreHeaders counts them all
		}
	}
	isLaterMessage := m.Offset != at.offset // there is no message at the requested offset
	if isLaterMessage || m.Unreadable != nil || found.Null() {
		return problem{
			status: http.StatusNotFound,
			title:  "There is nothing to download",
			text:   "The message, or this part of it, does not exist.",
		}
	}
	sendDownload(r.response, at, part, found.Bytes)
	return nil
}

// selectionForDownload selects all bytes of one part of a message. header is the header's number, if the part is one.
func selectionForDownload(part, header string) (search.Selection, error) {
	all := search.Range{Length: math.MaxInt32}
	switch part {
	case "key":
		return search.Selection{Key: all}, nil
	case "value":
		return search.Selection{Value: all}, nil
	case "header":
		n, err := strconv.Atoi(header)
		if err != nil || n < 0 {
			return search.Selection{}, errInput("%s is not the number of a header.", quote(header))
		}
		return search.Selection{FirstHeader: n, Headers: 1, HeaderBytes: all.Length}, nil
	}
	return search.Selection{}, errInput("A message has no part %s, only a key, a value and headers.", quote(part))
}

// sendDownload responds with a file, whose name has the position of the message.
func sendDownload(w http.ResponseWriter, at position, part string, content []byte) {
	ending := "bin"
	if isText(content) {
		ending = "txt"
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.Itoa(len(content)))
	// The name needs no escaping: names of topics have only letters, digits, dots, dashes and underscores.
	name := fmt.Sprintf("%s-%d-%d-%s.%s", at.topic, at.partition, at.offset, part, ending)
	h.Set("Content-Disposition", `attachment; filename="`+name+`"`)
	// Give the download its own time limit. This fails only if the server has no time limits.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(downloadLimit))
	_, _ = w.Write(content) // only fails if the browser has gone
}

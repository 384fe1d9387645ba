package console

import (
	"fmt"
	"math"
	"net/url"
	"strconv"

	"github.com/gracchus-mq/gracchus/console/search"
)

const (
	valueBytesPerPage = 64 << 10  // the most bytes of a value on one page
	maxJSON           = 4 << 20   // longer values are not indented
	maxIndented       = 512 << 10 // the most bytes of indented JSON on a page
	maxHeaders        = 200
	headerBytes       = 2 << 10 // the most bytes of a header on a page
	keyBytes          = 4 << 10 // the most bytes of a key on a page
)

type messagePage struct {
	search.Message
	Topic      string
	Asked      int64    // the offset in the URL; if there is no message at it, the page shows the next one
	Key, Value contents // formatted for display, as text, JSON or hex
	KeyJSON    contents // the decoded key, if there is one
	// A key or a value that seems to be a binary number is also shown as that number.
	KeyNumber   string
	ValueNumber string
	Headers     []headerRow
	Views       []linkView // the tabs that choose the form of the value
	NoJSON      bool       // the user wanted JSON, but the value is not JSON, or is too long to indent
	From, To    int        // the range of the value's bytes that the page shows
	// These URLs lead to other ranges of a long value. Each is empty if there is no such range.
	PreviousRangeURL string
	NextRangeURL     string

	// These URLs lead to the list of the partition's messages.
	EarlierMessagesURL string
	LaterMessagesURL   string

	KeyDownloadURL   string // the URL that downloads the key; "" if the page shows all of it
	ValueDownloadURL string // the URL that downloads the value; "" if it is empty
}

type headerRow struct {
	Name, Value contents
	Load        string // the URL that downloads the whole value; "" if the page shows all of it
}

// showMessage serves the page of one message. A long value is shown in ranges: the parameter "from" has the first byte of the
// range. The parameter "as" chooses the form. Without it, the form depends on the value.
func (ms *messages) showMessage(r *request) error {
	query := r.URL.Query()
	from, _ := strconv.Atoi(query.Get("from"))
	from = min(max(from, 0), math.MaxInt32)
	wanted := form(query.Get("as"))
	at, m, err := ms.readMessage(r, selectionForPage(from, wanted))
	if err != nil {
		return err
	}
	p := messagePage{Message: m, Topic: at.topic, Asked: at.offset, From: from}
	p.setKey(m.Key)
	p.setValue(m.Value, wanted)
	p.setHeaders(m.Headers, query)
	p.setLinks(m, query)
	return r.show(page{title: fmt.Sprintf("Message %s of partition %d", formatCount(m.Offset), m.Partition), content: p.html()})
}

// selectionForPage says how much of a message must be read for its page.
func selectionForPage(from int, wanted form) search.Selection {
	// In a search.Range, Length limits the bytes that are read, and MaxDecodedBytes limits their decoded form.
	const maxDecodedKeyBytes = keyBytes
	const maxDecodedValueBytes = math.MaxInt32 // no limit here; setJSONValue shortens the JSON when it has indented it
	selection := search.Selection{
		Key:         search.Range{Length: keyBytes, MaxDecodedBytes: maxDecodedKeyBytes},
		Value:       search.Range{From: from, Length: valueBytesPerPage, MaxDecodedBytes: maxDecodedValueBytes},
		Headers:     maxHeaders,
		HeaderBytes: headerBytes,
	}
	mayShowJSON := from == 0 && wanted != asHex && wanted != asText
	if mayShowJSON {
		selection.Value.Length = maxJSON // JSON can only be indented as a whole
	}
	return selection
}

// readMessage returns the message at the position in the address, or the next one after it.
func (ms *messages) readMessage(r *request, selection search.Selection) (position, search.Message, error) {
	at, err := parsePosition(r.URL.Query())
	if err != nil {
		return at, search.Message{}, err
	}
	topic, release, err := ms.open(r.Context(), r.client, at.topic)
	if err != nil {
		return at, search.Message{}, asTopicProblem(at.topic, err)
	}
	defer release()
	m, err := topic.Message(r.Context(), at.partition, at.offset, selection)
	return at, m, asTopicProblem(at.topic, err)
}

// position is the place of a message in the address of a page.
type position struct {
	topic     string
	partition int32
	offset    int64
}

func parsePosition(query url.Values) (position, error) {
	partition, partitionErr := strconv.ParseInt(query.Get("partition"), 10, 32)
	offset, offsetErr := strconv.ParseInt(query.Get("offset"), 10, 64)
	isValid := partitionErr == nil && offsetErr == nil && partition >= 0 && offset >= 0
	if !isValid {
		return position{}, errInput("A message has a partition and an offset, which are whole numbers from 0 on. "+
			"The address has the partition %s and the offset %s.", quote(query.Get("partition")), quote(query.Get("offset")))
	}
	return position{topic: query.Get("topic"), partition: int32(partition), offset: offset}, nil
}

func (p *messagePage) setKey(key search.Content) {
	p.Key = formatContent(key, 0, automaticForm)
	if hasDecodedJSON(key) {
		p.KeyJSON = summary(key) // the JSON as the list of messages shows it, without indentation
	}
	p.KeyNumber = number(key.Bytes, key.Size)
}

// setValue sets the range of the value that the page shows.
func (p *messagePage) setValue(c search.Content, wanted form) {
	p.ValueNumber = number(c.Bytes, c.Size)
	triesJSON := wanted == asJSON || (wanted == automaticForm && p.From == 0)
	if triesJSON {
		if hasDecodedJSON(c) {
			p.setJSONValue(c.Decoded.JSON, c.Size)
			return
		}
		if !c.IsPartial() && isJSON(c.Bytes) {
			p.setJSONValue(c.Bytes, c.Size)
			return
		}
		hasSchema := c.Decoded != nil // then the page's note on the schema says why there is no JSON
		p.NoJSON = wanted == asJSON && !hasSchema
	}
	c.Bytes = c.Bytes[:min(len(c.Bytes), valueBytesPerPage)]
	size := max(c.Size, 0) // c.Size is negative for a null value
	p.To = min(p.From, size) + len(c.Bytes)
	p.Value = formatContent(c, p.From, wanted)
}

// setJSONValue shows the whole value as indented JSON. size is that of the value in the log.
func (p *messagePage) setJSONValue(source []byte, size int) {
	p.To = size
	p.Value = contents{Form: asJSON, Size: int64(size)}
	p.Value.Text, p.Value.Cut = indentJSON(source, maxIndented)
}

// setHeaders sets the table of headers. query has the parameters of the page's URL.
func (p *messagePage) setHeaders(headers []search.Header, query url.Values) {
	for i, h := range headers {
		row := headerRow{Name: formatContent(h.Name, 0, automaticForm), Value: formatContent(h.Value, 0, automaticForm)}
		if h.Value.IsPartial() { // only its beginning was read
			// The URL gets two parameters: part=header, and header=INDEX.
			const part, indexParameter = "header", "header"
			row.Load = withParameter(downloadURL(query, part), indexParameter, strconv.Itoa(i))
		}
		p.Headers = append(p.Headers, row)
	}
}

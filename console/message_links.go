package console

import (
	"net/url"
	"strconv"

	"github.com/gracchus-mq/gracchus/console/search"
)

// setLinks sets the links on the page of one message. p.Value must be set. query has the parameters of the page's URL, in which "as"
// chooses the form of the value (text, JSON or hex), and "from" the first byte to show of a long value. Such a value is shown in ranges
// of bytes.
func (p *messagePage) setLinks(m search.Message, query url.Values) {
	p.setFormTabs(query)
	p.setRangeLinks(m, query)
	p.setDownloadLinks(m, query)
	p.setListLinks(m)
}

func (p *messagePage) setFormTabs(query url.Values) {
	tab := func(title string, f form) linkView {
		return linkView{Title: title, Address: valueURL(query, f), Current: p.Value.Form == f}
	}
	p.Views = []linkView{tab("Text", asText), tab("JSON", asJSON), tab("Hex", asHex)}
}

func (p *messagePage) setRangeLinks(m search.Message, query url.Values) {
	rangeURL := func(from int) string {
		return withParameter(valueURL(query, p.Value.Form), "from", strconv.Itoa(from))
	}
	if p.From > 0 {
		p.PreviousRangeURL = rangeURL(max(p.From-valueBytesPerPage, 0))
	}
	if p.To < m.Value.Size && p.Value.Form != asJSON { // JSON is not shown in ranges
		p.NextRangeURL = rangeURL(p.To)
	}
}

// valueURL returns the URL of the same page with the value in a form, from its beginning.
func valueURL(query url.Values, f form) string {
	return address("/message", withoutParameters(query, "from"), "as", string(f))
}

func (p *messagePage) setDownloadLinks(m search.Message, query url.Values) {
	if m.Value.Size > 0 {
		p.ValueDownloadURL = downloadURL(query, "value")
	}
	if m.Key.IsPartial() {
		p.KeyDownloadURL = downloadURL(query, "key")
	}
}

// downloadURL returns the URL that downloads a part of the page's message: "key", "value" or "header". A download has all bytes as
// they are, so it needs no form and no range.
func downloadURL(query url.Values, part string) string {
	return address("/download", withoutParameters(query, "as", "from"), "part", part)
}

func (p *messagePage) setListLinks(m search.Message) {
	samePartition := url.Values{"topic": {p.Topic}, "partition": {strconv.Itoa(int(m.Partition))}}
	listURL := func(start int64) string {
		return address("/messages", samePartition, "at", strconv.FormatInt(start, 10))
	}
	p.EarlierMessagesURL = withParameter(listURL(m.Offset), "back", "1")
	p.LaterMessagesURL = listURL(m.Offset + 1)
}

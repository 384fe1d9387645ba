package bucket

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// checkedTransport passes on only well-formed S3 responses. minio-go would mistake any XML for the expected result, and
// any 404 for a missing object. The check looks at the body, because proxies and stores do not set Content-Type reliably.
type checkedTransport struct{ next http.RoundTripper }

func (t checkedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if err := checkResponse(request, response); err != nil {
		closeErr := response.Body.Close()
		return nil, errors.Join(err, closeErr)
	}
	return response, nil
}

// checkResponse checks the responses that claim a success (2xx) or a missing object (404). minio-go treats any other status as
// a failure anyway. The caller can still read the whole body afterwards.
func checkResponse(request *http.Request, response *http.Response) error {
	status := response.StatusCode
	switch {
	case status >= http.StatusMultipleChoices && status != http.StatusNotFound:
		return nil
	case status == http.StatusNoContent && request.Method == http.MethodDelete: // a successful deletion has no body to check
		return nil
	case status != http.StatusNotFound && isDownload(request): // the body is an object, which may be too large to read here
		return checkDownload(response)
	}
	body, err := io.ReadAll(response.Body) // the transport below, watchedTransport, limits its size
	if err != nil {
		return err
	}
	replaceBody(response, bytes.NewReader(body))
	// An upload is confirmed by its ETag header and needs no XML result, unless the body looks like an error or a web page.
	isStoredUpload := status == http.StatusOK && request.Method == http.MethodPut && response.Header.Get("ETag") != ""
	if isStoredUpload && !isPage(body) {
		return nil
	}
	return checkDocument(request, status, body)
}

// malformed returns the error for an invalid response. The reason must not quote the body, in which a proxy may repeat the
// request's token.
func malformed(status int, reason error) error {
	return fmt.Errorf("the response with HTTP status %d is no valid answer of S3: %w; check the endpoint and any proxy", status, reason)
}

// replaceBody makes the response read from body. Close still closes the original body.
func replaceBody(response *http.Response, body io.Reader) {
	response.Body = struct {
		io.Reader
		io.Closer
	}{body, response.Body}
}

// checkDownload fails if the body is an error document or a web page in place of the object. The first bytes show that, because
// no object of tiered storage begins like XML or HTML.
func checkDownload(response *http.Response) error {
	const pageStart = 4096                          // how many bytes are examined
	if response.Header.Get("Content-Range") != "" { // a part of an object can begin with any bytes; GetRange checks this header instead
		return nil
	}
	body := bufio.NewReaderSize(response.Body, pageStart)
	replaceBody(response, body)
	start, err := body.Peek(1)
	// A page begins with '<', a byte order mark or white space. Only after such a first byte is it necessary to wait for more.
	if err == nil && bytes.Contains([]byte("<\ufeff \t\r\n"), start) {
		start, err = body.Peek(pageStart)
	}
	switch {
	case err != nil && err != io.EOF:
		return err
	case !isPage(start):
		return nil
	}
	if d, err := parseDocument(start); err == nil && d.XMLName.Local == "Error" {
		return d.refusal(response.StatusCode)
	}
	return malformed(response.StatusCode, errors.New("it has a web page in place of the object"))
}

// isPage reports whether data begins like an XML document, an error of S3 or a web page.
func isPage(data []byte) bool {
	data = bytes.TrimLeft(data, "\ufeff \t\r\n")
	for _, start := range []string{"<?xml ", "<Error", "<html>", "<html ", "<html/", "<!DOCTYPE"} {
		if len(data) >= len(start) && bytes.EqualFold(data[:len(start)], []byte(start)) {
			return true
		}
	}
	return false
}

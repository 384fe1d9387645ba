package bucket

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7"
)

// document has those elements of S3's results and errors that show whether they are complete.
type document struct {
	XMLName       xml.Name
	Code, Message string
	Error         *struct{} // not nil if a result has an Error element inside

	UploadID string `xml:"UploadId"`
	ETag     string

	IsTruncated           *bool
	Prefix                string
	NextContinuationToken string
	KeyCount              int
	CommonPrefixes        []struct{}
	Contents              []struct {
		Key  string
		Size *int64
	}
}

// checkDocument checks that a body is the XML result of the request, or S3's own error for the status 404. minio-go would accept any
// XML as the result.
func checkDocument(request *http.Request, status int, body []byte) error {
	d, err := parseDocument(body)
	if err != nil {
		return malformed(status, err)
	}
	switch {
	case d.XMLName.Local == "Error" && status == http.StatusNotFound: // a true 404 of S3, which minio-go decodes
		return nil
	case d.XMLName.Local == "Error": // S3 can report an error with the status 200
		return d.refusal(status)
	case status != http.StatusOK: // the body is no error, so it must be a result, and results have the status 200
		return malformed(status, errors.New("its body does not match its status"))
	}
	if err := d.checkResult(request); err != nil {
		return malformed(status, err)
	}
	return nil
}

// parseDocument fails unless body is exactly one complete XML element.
func parseDocument(body []byte) (*document, error) {
	var d document
	decoder := xml.NewDecoder(bytes.NewReader(body))
	errIncomplete := errors.New("its body is not one complete XML document")
	if err := decoder.Decode(&d); err != nil {
		return nil, errIncomplete
	}
	if err := decoder.Decode(new(struct{})); err != io.EOF { // nothing may follow
		return nil, errIncomplete
	}
	return &d, nil
}

func (d *document) refusal(status int) error {
	return minio.ErrorResponse{StatusCode: status, Code: d.Code, Message: d.Message}
}

// checkResult returns an error unless the document is the result of the request.
func (d *document) checkResult(request *http.Request) error {
	query := request.URL.Query()
	switch root := resultName(request.Method, query); {
	case d.XMLName.Local != root || d.Error != nil:
		return errors.New("its body is not the result of this request")
	case root == "InitiateMultipartUploadResult" && d.UploadID == "",
		root == "CompleteMultipartUploadResult" && d.ETag == "":
		return errors.New("its result is incomplete")
	case root == "ListBucketResult":
		return d.checkListing(query)
	}
	return nil
}

// resultName returns the root element of a request's result, or "" if the result has no body.
func resultName(method string, query url.Values) string {
	switch {
	case method == http.MethodPost && query.Has("uploads"):
		return "InitiateMultipartUploadResult"
	case method == http.MethodPost:
		return "CompleteMultipartUploadResult"
	case method != http.MethodGet:
		return ""
	case query.Has("uploads"):
		return "ListMultipartUploadsResult"
	case query.Has("location"):
		return "LocationConstraint"
	case query.Has("session"):
		return "CreateSessionResult"
	}
	return "ListBucketResult"
}

// checkListing returns an error for a page of a listing that could make the caller overlook objects, or never finish.
func (d *document) checkListing(query url.Values) error {
	decoded, _ := url.QueryUnescape(d.Prefix) // some stores return the prefix URL-encoded
	switch asked := query.Get("prefix"); {
	case d.IsTruncated == nil:
		return errors.New("the listing does not say whether it is complete")
	case d.Prefix != "" && d.Prefix != asked && decoded != asked:
		return errors.New("the listing is for another prefix")
	case len(d.CommonPrefixes) > 0 || d.KeyCount > len(d.Contents): // a common prefix stands for keys that are not listed
		return errors.New("the listing leaves out keys")
	case *d.IsTruncated && (d.NextContinuationToken == "" || d.NextContinuationToken == query.Get("continuation-token")):
		return errors.New("the listing does not lead to its next page")
	}
	for _, object := range d.Contents {
		if object.Key == "" || object.Size == nil {
			return errors.New("the listing has an object without a key or a size")
		}
	}
	return nil
}

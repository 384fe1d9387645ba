package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// answer is a handler with the headers that web servers add to any page.
func answer(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/xml")
		w.Header().Set("ETag", `"page"`)
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func TestOnlyAWellFormedAnswerCounts(t *testing.T) {
	const declaration = "\ufeff<?xml version=\"1.0\"?>\n"
	for _, c := range []struct {
		status     int
		body, text string
	}{
		{200, declaration + "<Error><Code>InternalError</Code><Message>try again</Message></Error>", "InternalError: try again"},
		{200, "<Error><Code>NoSuchKey</Code></Error>", "NoSuchKey"},
		{200, "<Error><Code>NoSuchUpload</Code></Error>", "NoSuchUpload"},
		{200, "<Error/>", ""},
		{200, "\n<!DOCTYPE html><html><body>Log in, hush</body></html>", "check the endpoint"},
		{206, "<html/>", "check the endpoint"},
		{404, "<ErrorPage>hush</ErrorPage>", "check the endpoint"},
		{404, "<Error><Code>NoSuchKey</Co", "check the endpoint"},
		{404, "<html><Error>no route</Error></html>", "check the endpoint"},
		{404, "", "check the endpoint"},
		{416, "<html/>", "416"},
		{502, "<Error><Code>NoSuchKey</Code></Error>", "502"},
		{502, "<Error><Code>NoSuchUpload</Code></Error>", "502"},
	} {
		inBubble(t, fmt.Sprint(c.status, c.body), func(t *testing.T, _ *buckettest.Server) {
			for _, err := range allCalls(t.Context(), simulatedBucket(t, answer(c.status, c.body)), "key") {
				wantError(t, err, nil, c.text)
			}
		})
	}
}

func TestMalformedPageFailsTheListing(t *testing.T) {
	const complete = "<IsTruncated>false</IsTruncated>"
	page := func(content string) string { return "<ListBucketResult>" + content + "</ListBucketResult>" }
	for name, body := range map[string]string{
		"an error":         "<Error><Code>SlowDown</Code></Error>",
		"no body":          "",
		"another root":     "<ListAllMyBucketsResult>" + complete + "</ListAllMyBucketsResult>",
		"no IsTruncated":   page(""),
		"no end":           "<ListBucketResult>" + complete,
		"an inner error":   page(complete + "<Error><Code>InternalError</Code></Error>"),
		"a later error":    page(complete) + "<Error><Code>InternalError</Code></Error>",
		"another prefix":   page(complete + "<Prefix>other/</Prefix>"),
		"missing keys":     page(complete + "<KeyCount>2</KeyCount>"),
		"no key":           page(complete + "<Contents><Size>1</Size></Contents>"),
		"no size":          page(complete + "<Contents><Key>a/1</Key></Contents>"),
		"folders":          page(complete + "<CommonPrefixes><Prefix>a/b/</Prefix></CommonPrefixes>"),
		"no token":         page("<IsTruncated>true</IsTruncated>"),
		"a repeated token": page("<IsTruncated>true</IsTruncated><NextContinuationToken>next</NextContinuationToken>"),
	} {
		for _, bad := range []string{"first", "next"} {
			inBubble(t, name+" in the "+bad+" page", func(t *testing.T, _ *buckettest.Server) {
				requests := 0
				b := simulatedBucket(t, func(w http.ResponseWriter, r *http.Request) {
					switch requests++; {
					case requests > 10:
						answer(200, page(complete))(w, r)
					case bad == "first" || cmp.Or(r.FormValue("continuation-token"), "first") == bad:
						answer(200, body)(w, r)
					default: // a page without keys is valid
						answer(200, page("<IsTruncated>true</IsTruncated><NextContinuationToken>next</NextContinuationToken>"))(w, r)
					}
				})
				_, err := list(t.Context(), b, "a/")
				wantError(t, err, nil, "cannot list")
			})
		}
	}
}

func TestListingsTakeNoMissingKeyForAnAnswer(t *testing.T) {
	inBubble(t, "NoSuchKey", func(t *testing.T, _ *buckettest.Server) {
		b := simulatedBucket(t, answer(404, "<Error><Code>NoSuchKey</Code></Error>"))
		_, err := list(t.Context(), b, "a/")
		wantError(t, err, nil, "NoSuchKey")
		wantError(t, b.AbortUploads(t.Context(), "a/"), nil, "NoSuchKey")
	})
}

func TestEachStepOfAnUploadNeedsItsAnswer(t *testing.T) {
	for _, body := range []string{"<Error><Code>InternalError</Code></Error>", "<html><Bucket>b</Bucket></html>"} {
		for step := 1; step <= 4; step++ { // create, two parts, complete
			inBubble(t, fmt.Sprint(body, step), func(t *testing.T, server *buckettest.Server) {
				requests := 0
				b := simulatedBucket(t, func(w http.ResponseWriter, r *http.Request) {
					if requests++; requests >= step {
						answer(200, body)(w, r)
					} else {
						server.ServeHTTP(w, r)
					}
				})
				wantError(t, put(t.Context(), b, "key", randomBytes(testPartBytes+1)), nil, "cannot upload")
			})
		}
	}
}

func TestContentTypeDoesNotMatter(t *testing.T) {
	inBubble(t, "text/html", func(t *testing.T, server *buckettest.Server) {
		server.SetFault(buckettest.LabelledHTML)
		b, data := simulatedBucket(t, server.ServeHTTP), randomBytes(testPartBytes+1)
		check(t, errors.Join(put(t.Context(), b, "a b+/key", data), put(t.Context(), b, "other", []byte("<a>"))))
		wantKeys(t, b, "a b+/", "a b+/key")
		wantObject(t, b, "a b+/key", data)
		wantObject(t, b, "other", []byte("<a>"))
		check(t, errors.Join(b.AbortUploads(t.Context(), "a b+/"), b.Delete(t.Context(), "a b+/key")))
		_, err := get(t.Context(), b, "a b+/key", 0, -1)
		wantError(t, err, ErrNotFound, "key")
	})
}

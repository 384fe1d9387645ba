package bucket

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

const directoryBucket = "logs--zone1-az4--x-s3"

// amazon plays all of Amazon's hosts, as the proxy of a network in memory. It has a bucket at one host, and checks signatures.
type amazon struct {
	t                    *testing.T
	server               *buckettest.Server
	bucket, region, host string
}

func (a amazon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	service, secret := "s3", buckettest.SecretAccessKey
	if a.bucket == directoryBucket {
		service = "s3express"
	}
	if service == "s3express" && !r.URL.Query().Has("session") {
		secret = r.Header.Get("X-Amz-S3session-Token") + "'s secret"
	}
	switch {
	case r.URL.Query().Has("location"):
		fmt.Fprintf(w, "<LocationConstraint>%s</LocationConstraint>", a.region)
	case r.Host != a.host:
		a.t.Errorf("a request went to %s", r.Host)
		buckettest.Refuse(w, http.StatusMovedPermanently, "PermanentRedirect", "")
	case !hasSignature(r, secret, a.region, service):
		buckettest.Refuse(w, http.StatusForbidden, "SignatureDoesNotMatch", "")
	case r.URL.Query().Has("session"):
		fmt.Fprintf(w, `<CreateSessionResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Credentials><AccessKeyId>id</AccessKeyId>`+
			`<SecretAccessKey>%d's secret</SecretAccessKey><SessionToken>%[1]d</SessionToken><Expiration>%s</Expiration></Credentials></CreateSessionResult>`,
			time.Now().Unix(), time.Now().Add(5*time.Minute).UTC().Format(time.RFC3339))
	default:
		r.URL.Path = "/" + buckettest.Bucket + strings.TrimPrefix(r.URL.Path, "/"+a.bucket)
		a.server.ServeHTTP(w, r)
	}
}

// hasSignature signs the request again. In a bubble, no time has passed since the client did.
func hasSignature(r *http.Request, secret, region, service string) bool {
	signature := r.Header.Get("Authorization")
	_, names, _ := strings.Cut(signature, "SignedHeaders=")
	names, _, _ = strings.Cut(names, ",")
	_, id, _ := strings.Cut(signature, "Credential=")
	id, _, _ = strings.Cut(id, "/")
	again := r.Clone(r.Context())
	for name := range again.Header {
		if !slices.Contains(strings.Split(names, ";"), strings.ToLower(name)) {
			again.Header.Del(name)
		}
	}
	return signer.SignV4WithServiceType(*again, id, secret, "", region, service).Header.Get("Authorization") == signature
}

func TestAmazonsHosts(t *testing.T) {
	for _, c := range []struct {
		bucket, region, endpoint, host string
		askRegion                      bool
	}{
		{"logs", "eu-west-1", awsHost, "logs.s3.eu-west-1.amazonaws.com", false},
		{"logs", "us-east-1", awsHost, "logs.s3.us-east-1.amazonaws.com", false},
		{"logs", "cn-north-1", awsHost, "logs.s3.cn-north-1.amazonaws.com.cn", false},
		{"logs", "eu-new-9", awsHost, "logs.s3.eu-new-9.amazonaws.com", false},
		{"logs", "eu-new-9", awsHost, "logs.s3.eu-new-9.amazonaws.com", true},
		{"logs", "eu-new-9", "s3.eu-new-9.amazonaws.com", "logs.s3.eu-new-9.amazonaws.com", true},
		{"logs", "eu-new-9", "s3.dualstack.eu-new-9.amazonaws.com", "logs.s3.dualstack.eu-new-9.amazonaws.com", false},
		{"logs", "us-new-9", "s3-fips.us-new-9.amazonaws.com", "logs.s3-fips.us-new-9.amazonaws.com", false},
		{"logs", "eusc-de-east-1", awsHost, "logs.s3.eusc-de-east-1.amazonaws.eu", false},
		{directoryBucket, "us-east-1", awsHost, directoryBucket + ".s3express-zone1-az4.us-east-1.amazonaws.com", false},
		{directoryBucket, "eu-new-9", awsHost, directoryBucket + ".s3express-zone1-az4.eu-new-9.amazonaws.com", false},
		{directoryBucket, "eu-west-1", "s3express-zone1-az4.eu-west-1.amazonaws.com", directoryBucket + ".s3express-zone1-az4.eu-west-1.amazonaws.com", true},
	} {
		inBubble(t, c, func(t *testing.T, server *buckettest.Server) {
			if c.bucket == directoryBucket {
				server.SetKind(buckettest.Directory)
			}
			store, env := simulate(t, amazon{t, server, c.bucket, c.region, c.host})
			store.S3.Bucket, store.S3.Region, store.S3.Endpoint, store.S3.PathStyle = c.bucket, c.region, "http://"+c.endpoint, nil
			if store.S3.SessionToken = "token"; c.askRegion {
				store.S3.Region = ""
			}
			b, data := open(t, store, env), randomBytes(testPartBytes+1)
			server.SetObject("a/other", nil)
			wantObject(t, b, "a/other", nil)
			check(t, put(t.Context(), b, "a/key", data))
			time.Sleep(time.Hour) // a session ends
			wantObject(t, b, "a/key", data)
			wantKeys(t, b, "a/k", "a/key")
			check(t, errors.Join(b.AbortUploads(t.Context(), "a/key"), b.Delete(t.Context(), "a/key")))
			wantKeys(t, b, "a", "a/other")
		})
	}
}

// Open makes no request, and the dialer leads to a network in memory.
func TestImpossibleSettingsAreRefused(t *testing.T) {
	const other, outpost = "https://store", "https://op-1.s3-outposts.eu-west-1.amazonaws.com"
	for _, c := range []struct{ bucket, class, endpoint, region, refusal string }{
		{"logs", "GLACIER_IR", "", "eu-west-1", ""},
		{"logs", "ONEZONE_IA", "", "eu-west-1", ""},
		{"logs", "EXPRESS_ONEZONE", "", "eu-west-1", "needs a directory bucket"},
		{"logs", "OUTPOSTS", "", "eu-west-1", "needs the endpoint"},
		{"logs", "OUTPOSTS", outpost, "eu-west-1", ""},
		{"logs", "SNOW", "", "eu-west-1", "needs the endpoint"},
		{"logs", "SNOW", other, "snow", ""},
		{"logs", "FSX_ONTAP", "", "eu-west-1", "needs the alias"},
		{"logs-1-ext-s3alias", "FSX_OPENZFS", "", "eu-west-1", ""},
		{"logs", "", "", "eu-west-1/", "no region of Amazon"},
		{directoryBucket, "EXPRESS_ONEZONE", "", "eu-west-1", ""},
		{directoryBucket, "ONEZONE_IA", "", "eu-west-1", ""},
		{directoryBucket, "STANDARD", other, "eu-west-1", "has only the storage classes"},
		{directoryBucket, "", "", "", "needs a region"},
		{"logs--x-s3", "", "", "eu-west-1", "has the form"},
	} {
		inBubble(t, c, func(t *testing.T, server *buckettest.Server) {
			store, env := simulate(t, server)
			store.S3.Bucket, store.S3.StorageClass, store.S3.Endpoint, store.S3.Region, store.S3.PathStyle = c.bucket, c.class, c.endpoint, c.region, nil
			if _, err := Open(store, env); c.refusal == "" {
				check(t, err)
			} else {
				wantError(t, err, nil, c.refusal)
			}
		})
	}
}

func TestVersionedBucketHidesDeletedObjects(t *testing.T) {
	inBubble(t, "versioned", func(t *testing.T, server *buckettest.Server) {
		server.SetKind(buckettest.Versioned)
		b := simulatedBucket(t, server.ServeHTTP)
		check(t, errors.Join(put(t.Context(), b, "a", nil), put(t.Context(), b, "b", nil), b.Delete(t.Context(), "a", "a")))
		wantKeys(t, b, "", "b")
		_, err := get(t.Context(), b, "a", 0, -1)
		wantError(t, err, ErrNotFound, "a")
	})
}

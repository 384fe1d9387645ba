package bucket

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// amazonTransport corrects the hosts that minio-go chooses from its built-in tables of regions. For a region that is
// not in them, minio-go takes the host of us-east-1, or no host at all for a directory bucket.
type amazonTransport struct {
	next      http.RoundTripper
	bucket    *s3
	dualstack bool // use the hosts that have both IPv4 and IPv6
}

// choosesHost reports whether minio-go replaces an endpoint by the host of the region.
func choosesHost(endpoint *url.URL) bool {
	return s3utils.IsAmazonEndpoint(*endpoint) && !s3utils.IsAmazonFIPSEndpoint(*endpoint) && !s3utils.IsAmazonPrivateLinkEndpoint(*endpoint)
}

func (t amazonTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	region := signedRegion(request)
	host := t.host(request.URL.Host, region)
	if host == request.URL.Host {
		return t.next.RoundTrip(request)
	}
	moved, err := t.readdress(request, host, region)
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close() // a RoundTripper must close the body even after an error
		}
		return nil, err
	}
	return t.next.RoundTrip(moved)
}

// signedRegion returns the region for which minio-go has signed a request. The header Authorization has it in
// "Credential=ID/DATE/REGION/SERVICE/aws4_request". Our settings are no substitute: they can lack a region, which minio-go
// then gets from AWS.
func signedRegion(request *http.Request) string {
	scope, _, _ := strings.Cut(request.Header.Get("Authorization"), "/aws4_request")
	if parts := strings.Split(scope, "/"); len(parts) >= 4 {
		return parts[len(parts)-2]
	}
	return defaultRegion
}

// host returns the right host for a region, given the one that minio-go has chosen.
func (t amazonTransport) host(chosen, region string) string {
	if name := t.bucket.settings.Bucket; isDirectoryBucket(name) {
		zone := strings.Split(name, "--")[1]
		service := "s3express-" + zone
		if t.dualstack {
			service += ".dualstack"
		}
		return name + "." + service + "." + regionDomain(region)
	}
	// A host in us-east-1 may be minio-go's fallback for an unknown region, so its end is replaced by that of the real region.
	if start, found := strings.CutSuffix(chosen, regionDomain(defaultRegion)); found {
		return start + regionDomain(region)
	}
	return chosen
}

// readdress returns the request for another host. The signature covers the host, so it signs again.
func (t amazonTransport) readdress(request *http.Request, host, region string) (*http.Request, error) {
	if err := checkRegion(region); err != nil {
		return nil, err
	}
	moved := request.Clone(request.Context())
	moved.URL.Host = host
	moved.Host = host
	moved.Header.Del("X-Amz-Security-Token") // it belongs to the keys of the old signature

	name := t.bucket.settings.Bucket
	service := signer.ServiceTypeS3
	usesSession := false
	if isDirectoryBucket(name) {
		service = signer.ServiceTypeS3Express
		usesSession = !request.URL.Query().Has("session") // the request that creates the session is signed with the ordinary keys
	}
	keys, err := t.bucket.keys.Retrieve()
	if usesSession { // the ordinary keys and their error do not matter then
		keys, err = t.bucket.core.CreateSession(request.Context(), name, minio.SessionReadWrite) // returns minio-go's cached session
	}
	if err != nil {
		return nil, err
	}
	if usesSession {
		moved.Header.Set("X-Amz-S3session-Token", keys.SessionToken)
	}
	return signer.SignV4WithServiceType(*moved, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region, service), nil
}

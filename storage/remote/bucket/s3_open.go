package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

const (
	defaultPartBytes = 25 << 20 // the size of the parts of a multipart upload
	attempts         = 3        // how often each request is tried; callers try again later
)

// openS3 returns a bucket of an S3 store.
func openS3(settings remoteconfig.S3, env Env) (Bucket, error) {
	settings.PartBytes = cmp.Or(settings.PartBytes, defaultPartBytes)
	b := &s3{settings: settings}
	if err := b.configure(env); err != nil {
		return nil, fmt.Errorf("cannot use %v for tiered storage: %w", b, err)
	}
	return b, nil
}

func (b *s3) configure(env Env) error {
	if err := s3utils.CheckValidBucketName(b.settings.Bucket); err != nil {
		return err
	}
	endpoint, region, err := locate(b.settings)
	if err != nil {
		return err
	}
	if err := checkStorageClass(b.settings.StorageClass, b.settings.Bucket, endpoint); err != nil {
		return err
	}
	if b.transport, err = newTransport(env); err != nil {
		return err
	}
	// newCredentialsCache clones the transport for the requests that fetch credentials. It must run before InsecureSkipVerify is set
	// below, so that those requests always verify certificates.
	if b.keys, err = newCredentialsCache(b.settings, region, env.FS, b.transport); err != nil {
		return err
	}
	b.transport.TLSClientConfig.InsecureSkipVerify = b.settings.SkipCertificateCheck
	return b.connect(endpoint, region)
}

// connect builds the client. It makes no request.
func (b *s3) connect(endpoint *url.URL, region string) (err error) {
	host := endpoint.Host
	secure := endpoint.Scheme == "https"
	dualstack := strings.Contains(host, ".dualstack.") || envIsTrue("AWS_USE_DUALSTACK_ENDPOINT")
	// With TLS or within this host, uploads are not damaged in transit, so the store need not confirm their checksums.
	b.checksums.safePath = secure || endpoint.Hostname() == "localhost" || net.ParseIP(endpoint.Hostname()).IsLoopback()
	// watchedTransport ends requests that make no progress, and checkedTransport refuses malformed responses.
	watched := &watchedTransport{next: b.transport, attemptTimeout: b.settings.AttemptTimeout}
	var transport http.RoundTripper = checkedTransport{watched}
	if choosesHost(endpoint) {
		// For Amazon's endpoints, minio-go picks the host from its own table of regions. amazonTransport corrects the host for
		// the regions that the table lacks.
		transport = amazonTransport{next: transport, bucket: b, dualstack: dualstack}
		if err := checkRegion(region); err != nil {
			return err
		}
		if isDirectoryBucket(b.settings.Bucket) { // such a bucket has an endpoint of its own
			host, err = b.directoryEndpoint(region)
			if err != nil {
				return err
			}
		}
	}
	b.core, err = minio.NewCore(host, &minio.Options{
		Creds:        b.keys.signer,
		Secure:       secure,
		Region:       region,
		BucketLookup: bucketLookup(b.settings.PathStyle),
		Transport:    transport,
		MaxRetries:   attempts,
	})
	if err != nil {
		return err
	}
	b.core.SetS3EnableDualstack(dualstack)
	return nil
}

// locate returns the endpoint and the region. If the region is "", minio-go asks AWS for it.
func locate(settings remoteconfig.S3) (*url.URL, string, error) {
	address := cmp.Or(settings.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	region := cmp.Or(settings.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	if address == "" || region == "" {
		profile, err := readProfile() // from AWS's files, such as ~/.aws/config
		if err != nil {
			return nil, "", err
		}
		address = cmp.Or(address, profile["endpoint_url"], "https://"+awsHost)
		region = cmp.Or(region, profile["region"])
	}
	u, err := url.Parse(strings.TrimSuffix(address, "/"))
	if err != nil || !isEndpoint(u) {
		// The error does not quote the address, which may contain a password.
		return nil, "", errors.New("the endpoint must be http://HOST[:PORT] or https://HOST[:PORT], without user and path; " +
			"check the setting, AWS_ENDPOINT_URL_S3 and AWS_ENDPOINT_URL")
	}
	if u.Host != awsHost { // only with AWS's global endpoint can the region stay empty
		region = cmp.Or(region, s3utils.GetRegionFromURL(*u), defaultRegion)
	}
	return u, region, nil
}

// isEndpoint reports whether a URL has an HTTP scheme, a host, perhaps a port, and nothing else.
func isEndpoint(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	hasMore := u.User != nil || u.Path != "" || u.RawQuery != "" || u.Fragment != ""
	return isHTTP && u.Hostname() != "" && !hasMore
}

func bucketLookup(pathStyle *bool) minio.BucketLookupType {
	switch {
	case pathStyle == nil:
		return minio.BucketLookupAuto
	case *pathStyle:
		return minio.BucketLookupPath
	}
	return minio.BucketLookupDNS
}

func envIsTrue(name string) bool {
	return strings.EqualFold(strings.TrimSpace(os.Getenv(name)), "true")
}

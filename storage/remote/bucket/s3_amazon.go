package bucket

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// This file has what is special about Amazon's own S3, as opposed to compatible stores.

const (
	awsHost       = "s3.amazonaws.com"
	awsDomain     = "amazonaws.com"
	defaultRegion = "us-east-1"
)

// otherDomains has the domains of the regions outside of awsDomain, by the beginning of their names.
var otherDomains = map[string]string{
	"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu", "us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov",
	"us-isof-": "csp.hci.ic.gov", "eu-isoe-": "cloud.adc-e.uk",
}

// regionDomain returns what the names of a region's hosts end with.
func regionDomain(region string) string {
	for start, domain := range otherDomains {
		if strings.HasPrefix(region, start) {
			return region + "." + domain
		}
	}
	return region + "." + awsDomain
}

// checkRegion refuses a region with characters that Amazon does not use. The region becomes a part of a host name.
func checkRegion(region string) error {
	if strings.Trim(region, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		return fmt.Errorf("%.40q is no region of Amazon; write one such as eu-west-1, or set the endpoint of your store", region)
	}
	return nil
}

func isDirectoryBucket(name string) bool { return strings.HasSuffix(name, "--x-s3") }

// directoryEndpoint returns the endpoint with which minio-go uses the sessions and signatures of a directory bucket.
func (b *s3) directoryEndpoint(region string) (string, error) {
	switch {
	case !s3utils.IsS3ExpressBucket(b.settings.Bucket):
		return "", errors.New("the name of a directory bucket has the form NAME--ZONE--x-s3, such as logs--euw1-az1--x-s3")
	case region == "":
		return "", errors.New("a directory bucket needs a region; add ?region= to the URL, or set AWS_REGION")
	case b.settings.PathStyle != nil && *b.settings.PathStyle:
		return "", errors.New("a directory bucket takes no requests in path style; remove s3.path.style.access.enabled")
	}
	return "s3express-control." + region + "." + awsDomain, nil
}

// checkStorageClass refuses a storage class that this bucket cannot have. The archive classes, such as GLACIER, do not get here,
// because package config refuses them.
func checkStorageClass(class, bucket string, endpoint *url.URL) error {
	var needs string
	switch atAmazon := s3utils.IsAmazonEndpoint(*endpoint); {
	case isDirectoryBucket(bucket):
		if class != "" && class != "EXPRESS_ONEZONE" && class != "ONEZONE_IA" {
			return fmt.Errorf("a directory bucket has only the storage classes EXPRESS_ONEZONE and ONEZONE_IA, and not %s; "+
				"remove s3.storage.class", class)
		}
	case class == "EXPRESS_ONEZONE":
		needs = "a directory bucket, whose name ends in --x-s3"
	case atAmazon && (class == "OUTPOSTS" || class == "SNOW"):
		needs = "the endpoint of the Outpost or the device"
	case atAmazon && strings.HasPrefix(class, "FSX_") && !strings.HasSuffix(bucket, "-s3alias"):
		needs = "the alias of the volume's access point in place of a bucket"
	}
	if needs == "" {
		return nil
	}
	return fmt.Errorf("the storage class %s needs %s; or remove s3.storage.class", class, needs)
}

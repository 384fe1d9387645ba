package config

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// This file reads where tiered storage keeps its objects: in a folder, or in an S3 bucket. The settings are those of Aiven's
// remote storage manager ("rsm"), a plugin for Kafka. The constants rsm… are its keys. The parameter rsm has its values, and the
// name of a property is rsm.prefix followed by a key.

// checkBackend refuses the plugin's backends other than S3 and a folder.
func checkBackend(v values, given map[string]string) error {
	name := v.string(storagePrefixProperty) + rsmBackend
	class := trim(given[name])
	explanation := "Gracchus has only " + s3Backend + " and " + folderBackend
	switch {
	case class == "", class == s3Backend, class == folderBackend: // remoteStoreOf reports a missing backend
		return nil
	case strings.HasSuffix(class, ".GcsStorage"):
		explanation = "it is for Google Cloud Storage, and " + explanation
	case strings.HasSuffix(class, ".AzureBlobStorage"):
		explanation = "it is for Azure Blob Storage, and " + explanation
	}
	return notSupported(name, class, explanation)
}

// remoteStoreOf reads where the objects are.
func remoteStoreOf(rsm pluginValues) (remoteconfig.Store, error) {
	switch rsm.string(rsmBackend) {
	case folderBackend:
		return remoteconfig.Store{Folder: rsm.string(rsmRoot)}, rsm.requireFor(rsmBackend, rsmRoot)
	case s3Backend:
		return remoteconfig.Store{S3: s3Of(rsm)}, checkS3(rsm)
	}
	// Tiered storage is switched on, but no backend is set.
	return remoteconfig.Store{}, fmt.Errorf(`%s: "true" needs a store; set %s=s3://bucket/prefix, or %s`,
		remoteEnableProperty, remoteURLProperty, rsm.prefix+rsmBackend)
}

func s3Of(rsm pluginValues) remoteconfig.S3 {
	secret := func(key string) remoteconfig.Secret { return remoteconfig.Secret(rsm.string(key)) }
	s3 := remoteconfig.S3{
		Bucket:               rsm.string(rsmBucket),
		Region:               rsm.string(rsmRegion),
		Endpoint:             rsm.string(rsmEndpoint),
		StorageClass:         rsm.string(rsmStorageClass),
		PartBytes:            rsm.int64(rsmPartSize),
		CallTimeout:          rsm.millis(rsmCallTimeout),
		AttemptTimeout:       rsm.millis(rsmAttemptTimeout),
		SkipCertificateCheck: !rsm.bool(rsmCheckCerts),
		AccessKeyID:          secret(rsmAccessKey),
		SecretAccessKey:      secret(rsmSecretKey),
		SessionToken:         secret(rsmSessionToken),
		CredentialsFile:      rsm.string(rsmCredentialsFile),
		Provider:             awsProviders[strings.TrimPrefix(rsm.string(rsmProvider), awsProviderPackage)],
	}
	if rsm.has(rsmPathStyle) {
		s3.PathStyle = new(rsm.bool(rsmPathStyle))
	}
	return s3
}

// These texts describe the valid values in error messages.
const (
	bucketNames = "the name of a bucket: 3 to 63 letters, digits, dots, hyphens or underscores"
	regionNames = "the name of a region, such as eu-west-1"
	endpoints   = "http://host:port or https://host:port, without credentials, path or parameters"
)

func checkS3(rsm pluginValues) error {
	if err := checkS3Address(rsm); err != nil {
		return err
	}
	if err := checkS3Class(rsm); err != nil {
		return err
	}
	return checkS3Credentials(rsm)
}

// checkS3Address checks the bucket, the region and the endpoint. Its error does not show the wrong value, which might be a URL
// with credentials.
func checkS3Address(rsm pluginValues) error {
	switch {
	case rsm.has(rsmBucket) && !isBucketName(rsm.string(rsmBucket)):
		return wrongValue(rsm.prefix+rsmBucket, hidden, bucketNames)
	case rsm.has(rsmRegion) && !isPlainName(rsm.string(rsmRegion)):
		return wrongValue(rsm.prefix+rsmRegion, hidden, regionNames)
	case rsm.has(rsmEndpoint) && !isEndpoint(rsm.string(rsmEndpoint)):
		return wrongValue(rsm.prefix+rsmEndpoint, hidden, endpoints)
	}
	return rsm.requireFor(rsmBackend, rsmBucket)
}

// checkS3Class refuses the storage classes whose objects must be restored before each read.
func checkS3Class(rsm pluginValues) error {
	if class := rsm.string(rsmStorageClass); class == "GLACIER" || class == "DEEP_ARCHIVE" {
		return fmt.Errorf("%s: %q is refused, because brokers cannot read archived objects; remove it, or write GLACIER_IR",
			rsm.prefix+rsmStorageClass, class)
	}
	return nil
}

// isPlainName reports whether a name has only letters, digits and ".-_", and begins and ends with a letter or a digit.
func isPlainName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	onlyAllowed := strings.Trim(name, letters+".-_") == "" // Trim would stop at any other character
	noMarkAtEnds := strings.Trim(name, ".-_") == name
	return name != "" && onlyAllowed && noMarkAtEnds
}

func isBucketName(name string) bool { return isPlainName(name) && len(name) >= 3 && len(name) <= 63 }

// isEndpoint reports whether address is http://host:port or https://host:port. The port and a final "/" are optional.
func isEndpoint(address string) bool {
	u, err := url.Parse(address)
	if err != nil || !isHTTPURL(u) || len(u.Path) > 1 || strings.ContainsAny(address, "@?#") {
		return false
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	return u.Port() == "" || (err == nil && port > 0)
}

// isHTTPURL reports whether u is an http or https URL with a host name.
func isHTTPURL(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}

const awsProviderPackage = "software.amazon.awssdk.auth.credentials."

// awsProviders maps the credentials providers of AWS's Java SDK, by class name, to their equivalents in Gracchus.
var awsProviders = map[string]remoteconfig.Provider{
	"DefaultCredentialsProvider":              remoteconfig.DefaultChain,
	"EnvironmentVariableCredentialsProvider":  remoteconfig.Environment,
	"WebIdentityTokenFileCredentialsProvider": remoteconfig.WebIdentity,
	"ProfileCredentialsProvider":              remoteconfig.Profile,
	"ContainerCredentialsProvider":            remoteconfig.Container,
	"InstanceProfileCredentialsProvider":      remoteconfig.Instance,
}

// checkS3Credentials checks where the credentials come from: an access key, a file, or a provider. At most one of these sources may
// be set, and it must be complete.
func checkS3Credentials(rsm pluginValues) error {
	for _, key := range []string{rsmAccessKey, rsmSecretKey, rsmSessionToken, rsmCredentialsFile} {
		switch {
		case !rsm.has(key):
		case rsm.string(key) == "":
			return fmt.Errorf("%s: it is empty; give it a value, or remove it", rsm.prefix+key)
		case key != rsmCredentialsFile: // an access key, secret key or session token works only if both keys are set
			if err := rsm.requireFor(key, rsmAccessKey, rsmSecretKey); err != nil {
				return err
			}
		}
	}
	sources := slices.DeleteFunc([]string{rsmAccessKey, rsmCredentialsFile, rsmProvider}, func(key string) bool { return !rsm.has(key) })
	if len(sources) > 1 {
		return fmt.Errorf("%s: %s also says where the credentials come from; remove one of them",
			rsm.prefix+sources[0], rsm.prefix+sources[1])
	}
	_, known := awsProviders[strings.TrimPrefix(rsm.string(rsmProvider), awsProviderPackage)]
	if rsm.has(rsmProvider) && !known {
		return notSupported(rsm.prefix+rsmProvider, rsm.string(rsmProvider),
			"remove it, or write "+awsProviderPackage+" and one of "+strings.Join(slices.Sorted(maps.Keys(awsProviders)), ", "))
	}
	return nil
}

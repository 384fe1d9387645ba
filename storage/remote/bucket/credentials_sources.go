package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file finds the credentials for an S3 bucket. They come from the broker's settings, from a file that the settings name, or
// from one of AWS's "providers": the environment variables, a profile in ~/.aws, or an IAM role. The role may be that of a web
// identity, of the container or of the EC2 instance. Unless the settings name a provider, the first one that is configured is used
// (the "default chain").

const credentialsRemedy = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, choose a profile with AWS_PROFILE, or give the machine a role"

// keySource is a place that has credentials.
type keySource struct {
	name  string
	local bool // it needs no network, so it is checked as soon as the bucket is opened
	load  func(context.Context) (credentials.Value, error)
}

// chooseSource chooses the source of a bucket's credentials. There is no fallback to another source if the chosen one fails
// later, because the broker must not change its identity by accident.
func chooseSource(settings remoteconfig.S3, region string, fsys vfs.FS, transport *http.Transport) (keySource, error) {
	switch {
	case settings.AccessKeyID != "" || settings.SecretAccessKey != "":
		id := string(settings.AccessKeyID)
		secret := string(settings.SecretAccessKey)
		return staticSource("the settings", id, secret, string(settings.SessionToken)), nil
	case settings.CredentialsFile != "":
		return fileSource(fsys, settings.CredentialsFile), nil
	}
	provider := settings.Provider
	if provider == remoteconfig.DefaultChain {
		provider = firstProvider()
	}
	switch provider {
	case remoteconfig.Environment:
		return staticSource("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
			os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SESSION_TOKEN")), nil
	case remoteconfig.Profile:
		return profileSource(transport)
	}
	// The other providers are kinds of roles, and the environment offers only one kind.
	if provider != roleProvider() {
		return keySource{}, errors.New("aws.credentials.provider.class does not match the environment: " +
			"AWS_WEB_IDENTITY_TOKEN_FILE chooses a web identity, " +
			"and AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI the container's role; unset all three for the instance's role")
	}
	return roleSource(provider, region, transport)
}

// firstProvider returns the first provider of the default chain that is configured.
func firstProvider() remoteconfig.Provider {
	if os.Getenv("AWS_ACCESS_KEY_ID") != "" || os.Getenv("AWS_SECRET_ACCESS_KEY") != "" {
		return remoteconfig.Environment
	}
	if roleProvider() == remoteconfig.WebIdentity {
		return remoteconfig.WebIdentity
	}
	profile, err := readProfile()
	namedButMissing := len(profile) == 0 && profileName() != "default"
	switch {
	case err != nil, namedButMissing:
		return remoteconfig.Profile // so that profileSource reports the error
	case hasCredentials(profile):
		return remoteconfig.Profile
	}
	return roleProvider() // the role of the container or of the instance
}

// roleProvider returns the kind of role that minio-go asks for. Only the environment decides that.
func roleProvider() remoteconfig.Provider {
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return remoteconfig.WebIdentity
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "" || os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return remoteconfig.Container
	}
	return remoteconfig.Instance
}

// keyValue builds credentials, without the white space that files and Kubernetes secrets often have around keys.
func keyValue(id, secret, token string) credentials.Value {
	return credentials.Value{
		AccessKeyID:     strings.TrimSpace(id),
		SecretAccessKey: strings.TrimSpace(secret),
		SessionToken:    strings.TrimSpace(token),
	}
}

func staticSource(name, id, secret, token string) keySource {
	return keySource{name: name, local: true, load: func(context.Context) (credentials.Value, error) {
		return keyValue(id, secret, token), nil
	}}
}

// fileSource reads the credentials file of Aiven's tiered storage plugin, which has the same properties as the broker's settings.
func fileSource(fsys vfs.FS, file string) keySource {
	return keySource{name: "the file " + file, local: true, load: func(context.Context) (credentials.Value, error) {
		data, err := vfs.ReadFile(fsys, file, maxFileBytes)
		if err != nil {
			return credentials.Value{}, err
		}
		values, err := properties.Parse(data) // the error is replaced below, because it may quote a secret
		get := func(name string) string { return cmp.Or(values["rsm.config.storage."+name], values[name]) }
		value := keyValue(get("aws.access.key.id"), get("aws.secret.access.key"), get("aws.session.token"))
		if err != nil || value.AccessKeyID == "" || value.SecretAccessKey == "" {
			return credentials.Value{}, errors.New("it must be a properties file with aws.access.key.id and aws.secret.access.key")
		}
		return value, nil
	}}
}

// roleSource asks for the role of a web identity, of the container or of the instance.
func roleSource(provider remoteconfig.Provider, region string, transport *http.Transport) (keySource, error) {
	if provider == remoteconfig.WebIdentity {
		endpoint := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"))
		if endpoint == "" && region != "" {
			endpoint = "https://sts." + regionDomain(region)
		}
		return providerSource("the web identity", &credentials.IAM{Endpoint: endpoint, Region: region}, transport), nil
	}
	direct := transport.Clone()
	direct.Proxy = nil // a proxy would answer with the role of its own host
	if provider == remoteconfig.Container {
		return providerSource("the container's role", &credentials.IAM{}, direct), nil
	}
	if envIsTrue("AWS_EC2_METADATA_DISABLED") {
		return keySource{}, fmt.Errorf("%w without credentials; %s and unset AWS_EC2_METADATA_DISABLED", ErrDenied, credentialsRemedy)
	}
	endpoint := strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	// The instance's role is the last resort of the default chain, so its errors also say how to give other credentials.
	source := providerSource("the instance's role", &credentials.IAM{Endpoint: endpoint}, direct)
	return keySource{name: source.name, load: func(ctx context.Context) (credentials.Value, error) {
		value, err := source.load(ctx)
		if err != nil {
			err = fmt.Errorf("%w; %s", err, credentialsRemedy)
		}
		return value, err
	}}, nil
}

// providerSource asks a provider of minio-go. Its HTTP client keeps no connection open between requests, and ends a request that
// makes no progress (watchedTransport).
func providerSource(name string, provider credentials.Provider, transport *http.Transport) keySource {
	transport = transport.Clone()
	transport.DisableKeepAlives = true
	client := &http.Client{Transport: &watchedTransport{next: transport}}
	return keySource{name: name, load: func(ctx context.Context) (credentials.Value, error) {
		value, err := provider.RetrieveWithCredContext(&credentials.CredContext{Client: client, Context: ctx})
		if ini.IsErrDelimiterNotFound(err) || ini.IsErrEmptyKeyName(err) { // these errors quote a line, which may have a secret
			err = errors.New("its file is not in INI format")
		}
		return value, err
	}}
}

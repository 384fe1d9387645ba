package bucket

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	reloadInterval     = 10 * time.Second // how often credentials without an expiry are reloaded, and a failed renewal is repeated
	credentialsTimeout = 10 * time.Second
)

// credentialsCache keeps the S3 credentials ("keys") from a source, such as the settings or a file. Each S3 request first calls
// refresh, which renews the credentials when that is due. The cache of minio-go is not enough: it would block all requests
// during a renewal, and drop valid credentials if the renewal fails.
type credentialsCache struct {
	source  keySource
	signer  *credentials.Credentials // hands the current credentials to minio-go
	loading *budget.Slots            // a semaphore with one slot, held while a request asks the source
	current atomic.Pointer[loadedKeys]
}

// loadedKeys is the immutable result of asking a source.
type loadedKeys struct {
	credentials.Value
	err   error
	renew time.Time // when to ask the source again
}

func (k *loadedKeys) valid() bool {
	return k.err == nil && (k.Expiration.IsZero() || time.Now().Before(k.Expiration))
}

func newCredentialsCache(settings remoteconfig.S3, region string, fsys vfs.FS, transport *http.Transport) (*credentialsCache, error) {
	source, err := chooseSource(settings, region, fsys, transport)
	if err != nil {
		return nil, err
	}
	c := &credentialsCache{source: source, loading: budget.NewSlots(1)}
	c.signer = credentials.New(c)
	c.current.Store(&loadedKeys{err: errors.New("the credentials are not loaded")})
	if source.local { // the source needs no network, so a mistake can be reported at once
		err = c.refresh(context.Background())
	}
	return c, err
}

// refresh asks the source if that is due. It fails if there are no valid credentials.
func (c *credentialsCache) refresh(ctx context.Context) error {
	keys := c.current.Load()
	// If another request is renewing the credentials, this one does not wait for it while the old ones are valid.
	otherRenews := keys.valid() && c.loading.Used() > 0
	if time.Now().Before(keys.renew) || otherRenews {
		return keys.err // nil, unless the last load has failed
	}
	if err := ctx.Err(); err != nil { // a load that must fail would delay the next one
		return err
	}
	if err := c.loading.Acquire(ctx); err != nil {
		return err
	}
	defer c.loading.Release()
	old := c.current.Load()
	if time.Now().Before(old.renew) { // another request has asked the source while this one waited
		return old.err
	}
	keys = c.load(ctx)
	if keys.err != nil && old.valid() { // go on with the old credentials, and try again later
		keys = &loadedKeys{Value: old.Value, renew: time.Now().Add(reloadInterval)}
	} else if keys.err != nil && ctx.Err() != nil {
		return ctx.Err() // this request was cancelled, so the failure is not stored for other requests
	}
	c.current.Store(keys)
	c.signer.Expire() // makes minio-go call Retrieve again
	return keys.err
}

// load asks the source. The result says when to ask again: a second after a failure, and otherwise after half of the credentials'
// remaining lifetime, but at least reloadInterval.
func (c *credentialsCache) load(ctx context.Context) *loadedKeys {
	ctx, cancel := context.WithTimeout(ctx, credentialsTimeout)
	defer cancel()
	value, err := c.source.load(ctx)
	if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
		err = errors.New("the access key id or the secret access key is missing")
	}
	if err != nil {
		err = fmt.Errorf("%w without credentials, and there are none from %s: %v", ErrDenied, c.source.name, err)
		return &loadedKeys{err: err, renew: time.Now().Add(time.Second)}
	}
	value.SignerType = credentials.SignatureV4
	renewAfter := max(time.Until(value.Expiration)/2, reloadInterval) // without an expiry, the first term is negative
	return &loadedKeys{Value: value, renew: time.Now().Add(renewAfter)}
}

// hide replaces the credentials in a text, such as an error message from the store, with a placeholder.
func (c *credentialsCache) hide(text string) string {
	keys := c.current.Load()
	for _, secret := range []string{keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, remoteconfig.Secret(secret).String())
		}
	}
	return text
}

// Retrieve implements credentials.Provider.
func (c *credentialsCache) Retrieve() (credentials.Value, error) {
	keys := c.current.Load()
	return keys.Value, keys.err
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialsCache) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return c.Retrieve()
}

// IsExpired implements credentials.Provider. It is always false, because refresh tells minio-go about new credentials.
func (c *credentialsCache) IsExpired() bool { return false }

package oauth

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

const (
	// readTimeout limits one attempt to read the keys.
	readTimeout = 40 * time.Second
	// firstWait is how long the broker's start, or a client, waits for keys if there are none.
	firstWait = 10 * time.Second
	// minPause is the least time between a successful attempt and the next one, however many key ids clients make up.
	minPause      = time.Second
	maxLoggedKeys = 20
)

// keySet caches the public keys with which an issuer signs its OAuth tokens. Between the calls of start and stop, a timer reads them
// regularly, so that withdrawn keys stop working. A token that names an unknown key also causes a read (keys_find.go).
type keySet struct {
	cfg    config.OAuth
	read   func(ctx context.Context) ([]byte, error)
	logger *slog.Logger

	mu sync.Mutex

	// What the attempts to read the keys have found.
	keys    []jose.JSONWebKey
	skipped []skippedKey // the issuer's keys that cannot be used
	unknown unknownIDs   // key ids that tokens have named, and that the issuer does not have
	loaded  bool         // an attempt has succeeded
	err     error        // why the last attempt has failed, nil after a success

	// When attempts run.
	running   *readAttempt  // nil between attempts
	notBefore time.Time     // no attempt begins earlier
	pause     time.Duration // the backoff after the last attempt, if it has failed
	timer     *time.Timer   // begins the next attempt; nil before start
	stopped   bool
}

// readAttempt is a goroutine that reads the keys once.
type readAttempt struct {
	done   chan struct{}
	cancel context.CancelFunc
}

// wait reports whether the attempt has ended within the limit.
func (a *readAttempt) wait(ctx context.Context, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return async.Wait(ctx, a.done) == nil
}

func newKeySet(cfg config.OAuth, read func(context.Context) ([]byte, error), logger *slog.Logger) *keySet {
	return &keySet{cfg: cfg, read: read, logger: logger, unknown: unknownIDs{}}
}

func (k *keySet) start(ctx context.Context) error {
	k.mu.Lock()
	k.timer = time.AfterFunc(k.interval(), func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.refresh()
	})
	attempt := k.refresh()
	k.mu.Unlock()
	if attempt != nil {
		attempt.wait(ctx, firstWait)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.loaded && k.err == nil {
		return fmt.Errorf("%s does not respond within %v", redacted(k.cfg.KeysURL), firstWait)
	}
	return k.err
}

func (k *keySet) stop() {
	k.mu.Lock()
	k.stopped = true
	if k.timer != nil {
		k.timer.Stop()
	}
	attempt := k.running
	k.mu.Unlock()
	if attempt != nil {
		attempt.cancel()
		<-attempt.done
	}
}

// interval is the time from a successful attempt to the next one.
func (k *keySet) interval() time.Duration { return max(k.cfg.KeysRefresh, minPause) }

// refresh returns the running attempt, or begins one. It returns nil if it is too early for that, or after stop. The caller holds mu.
func (k *keySet) refresh() *readAttempt {
	if k.running != nil {
		return k.running
	}
	if k.stopped || time.Now().Before(k.notBefore) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	attempt := &readAttempt{done: make(chan struct{}), cancel: cancel}
	k.running = attempt
	go func() {
		defer close(attempt.done)
		defer cancel()
		set, err := k.readAndParse(ctx)
		k.mu.Lock()
		defer k.mu.Unlock()
		k.running = nil
		if !k.stopped {
			k.finish(set, err)
		}
	}()
	return attempt
}

func (k *keySet) readAndParse(ctx context.Context) (parsedKeys, error) {
	data, err := k.read(ctx)
	if err != nil {
		return parsedKeys{}, err
	}
	return parseKeys(data)
}

// finish takes the result of an attempt, and schedules the next one. After a failure the old keys
// stay. A set without keys is no failure: the issuer has withdrawn them all.
func (k *keySet) finish(set parsedKeys, err error) {
	if err != nil {
		// Log only the first failure in a row, and only if old keys stay in use. Without keys, k.start or k.find returns the error.
		if k.err == nil && len(k.keys) > 0 {
			k.logger.Warn("the keys for OAUTHBEARER cannot be read; the old ones stay in use",
				"url", redacted(k.cfg.KeysURL), "keys", len(k.keys), "err", err)
		}
		retry := backoff.Policy{First: max(k.cfg.KeysRetryBackoff, time.Millisecond), Max: max(k.cfg.KeysRetryBackoffMax, time.Second)}
		k.pause = retry.Next(k.pause)
		k.err = err
		k.schedule(k.pause, k.pause)
		return
	}
	k.logChanges(set)
	k.keys = set.keys
	k.skipped = set.skipped
	k.loaded = true
	k.err = nil
	k.pause = 0
	for _, key := range set.keys {
		delete(k.unknown, key.KeyID)
	}
	k.schedule(minPause, k.interval())
}

// schedule sets two delays from now: no attempt is allowed before earliest has passed, and the timer begins one when latest has passed.
func (k *keySet) schedule(earliest, latest time.Duration) {
	k.notBefore = time.Now().Add(earliest)
	if k.timer != nil {
		k.timer.Reset(latest)
	}
}

func (k *keySet) logChanges(set parsedKeys) {
	url := redacted(k.cfg.KeysURL)
	if k.err != nil {
		k.logger.Info("the keys for OAUTHBEARER can be read again", "url", url, "keys", len(set.keys))
	}
	for _, s := range set.skipped[:min(len(set.skipped), maxLoggedKeys)] {
		// Many issuers also publish keys for encryption, which deserve no warning.
		if s.reason != errNotForSignatures.Error() && !slices.Contains(k.skipped, s) {
			k.logger.Warn("a key for OAUTHBEARER is skipped", "url", url, "kid", fmt.Sprintf("%.100s", s.id), "reason", s.reason)
		}
	}
	if len(set.keys) == 0 && (len(k.keys) > 0 || !k.loaded) { // not again if the previous set was empty too
		k.logger.Warn("the issuer has no usable key, so all tokens for OAUTHBEARER are refused", "url", url, "skipped", len(set.skipped))
	}
}

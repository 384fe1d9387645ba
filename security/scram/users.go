package scram

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"sync"
)

// Users has the credentials of all users. It is safe for concurrent use.
//
// A SCRAM server sends a user's salt and number of iterations before it checks the password. A client must not learn from them
// whether the user exists. So Users makes up a credential for an unknown user, which looks like a real one.
type Users struct {
	seed []byte // the key from which made-up salts are derived

	mu     sync.RWMutex
	byName map[string]credentials
	counts [len(Mechanisms)]iterationCounts // in the order of Mechanisms
}

// credentials are those of one user, in the order of Mechanisms. nil means that there is none. Mechanisms are numbered from 1, so
// the mechanism m has the index m-1.
type credentials [len(Mechanisms)]*Credential

// NewUsers returns an empty set of users. Brokers with the same seed make up the same salts for
// users that do not exist. The seed should be unknown to those who cannot authenticate.
func NewUsers(seed string) *Users {
	u := &Users{seed: []byte(seed), byName: map[string]credentials{}}
	for i := range u.counts {
		u.counts[i] = iterationCounts{}
	}
	return u
}

// Set replaces the credentials of a user with those in the user's configuration, which may have none.
// A credential that cannot be read is left out, so that the user cannot authenticate with an old password.
// The error lists such credentials.
func (u *Users) Set(name string, config map[string]string) error {
	var now credentials
	var errs []error
	for i, m := range Mechanisms {
		if value, found := config[m.String()]; found {
			c, err := ParseCredential(m, value)
			if err != nil {
				errs = append(errs, err)
				continue
			}
			now[i] = &c
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	before := u.byName[name]
	for i := range Mechanisms {
		if old := before[i]; old != nil {
			u.counts[i].remove(old.Iterations)
		}
		if now[i] != nil {
			u.counts[i].add(now[i].Iterations)
		}
	}
	if now == (credentials{}) {
		delete(u.byName, name)
	} else {
		u.byName[name] = now
	}
	return errors.Join(errs...)
}

// find returns the credential of a user. If there is none, it returns a made-up one, with which
// nobody can authenticate.
func (u *Users) find(m Mechanism, name string) (c Credential, known bool) {
	madeUp := u.fakeCredential(m, name) // in both cases, so that they take the same time
	u.mu.RLock()
	defer u.mu.RUnlock()
	if found := u.byName[name][m-1]; found != nil {
		return *found, true
	}
	return madeUp, false
}

// fakeCredential returns a credential without a password. Its salt is always the same for a name, and it has
// as many iterations as most users have.
func (u *Users) fakeCredential(m Mechanism, name string) Credential {
	h := hmac.New(sha256.New, u.seed)
	h.Write([]byte{byte(m)})
	h.Write([]byte(name))
	salt := text130(h.Sum(nil)[:17]) // a real salt is a number of 130 bits, written in base 36; text130 makes one from 17 bytes
	c := Credential{Salt: []byte(salt), StoredKey: make([]byte, m.size()), ServerKey: make([]byte, m.size())}
	u.mu.RLock()
	defer u.mu.RUnlock()
	c.Iterations = u.counts[m-1].commonest()
	return c
}

type iterationCounts map[int]int

func (c iterationCounts) add(iterations int) { c[iterations]++ }

func (c iterationCounts) remove(iterations int) {
	c[iterations]--
	if c[iterations] == 0 {
		delete(c, iterations)
	}
}

// commonest returns the most common number of iterations that is at least MinIterations. In a tie, the lower number wins.
func (c iterationCounts) commonest() int {
	best, bestCount := MinIterations, 0
	for iterations, count := range c {
		isBetter := count > bestCount || (count == bestCount && iterations < best)
		if iterations >= MinIterations && isBetter {
			best, bestCount = iterations, count
		}
	}
	return best
}

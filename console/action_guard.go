package console

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// guard protects the console's actions, which are the forms that change the cluster, from requests of other web sites.
// readForm checks the origin and a CSRF token.
//
// That is not enough for visitors without a login. They have no cookie, and all share one session.
// By DNS rebinding, another site could read a token of that session. So checkHost also checks the Host header of an action, more
// strictly than the broker's HTTP port does.
type guard struct {
	hosts   []string // the names under which actions are allowed without a login
	secret  string   // signs the tokens of forms
	origins http.CrossOriginProtection
}

func newGuard(hosts []string) *guard { return &guard{hosts: hosts, secret: rand.Text()} }

// checkHost guards against DNS rebinding. In that attack, the owner of a name serves a page under it, and then points the name
// at this broker. The page can then read a form with its token. So only IP addresses, localhost and the listed names are allowed.
// Even a name like printer.local is unsafe, because anybody in the local network can claim it. A session with a login needs no
// check, because the browser sends its cookie only to the real name.
func (g *guard) checkHost(r *http.Request, s *session) error {
	plain := func(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
	host := plain((&url.URL{Host: r.Host}).Hostname())
	_, parseErr := netip.ParseAddr(host)
	isAddress := parseErr == nil
	isListed := host != "" && slices.ContainsFunc(g.hosts, func(name string) bool { return plain(name) == host })
	if s.hasLogin() || isAddress || host == "localhost" || isListed {
		return nil
	}
	return problem{
		status: http.StatusForbidden,
		title:  "Actions are off under this name",
		text: "Another site could use the name " + quote(host) +
			". Without a login, actions need localhost, an IP address, or a name in metrics.listener.hosts.",
	}
}

// isStranger reports whether the visitor is on another host, and has not logged in. Whatever the ACLs say, a stranger gets no
// action that needs a right on the cluster resource, such as a change of users or ACLs. That includes the settings of brokers,
// because the listeners' settings decide how clients are authenticated and where they send their passwords.
func (r *request) isStranger() bool {
	return !r.session.hasLogin() && !r.local.isFromOwnHost(r.Request)
}

var errStranger = problem{
	status: http.StatusForbidden,
	title:  "This needs a login",
	text: "Without a login, only a browser on the broker's own machine can change users, ACLs, quotas and the settings of brokers. " +
		"Log in if the brokers have users, open the console there as localhost and without a proxy, or use the gracchus command.",
}

// token returns the CSRF token for a new form. It is valid for one session, until the broker stops.
func (g *guard) token(s *session) string { return g.sign(rand.Text(), s) }

// sign returns a token of the form "nonce.signature". The signature covers the nonce and the session, so the broker can verify
// a token by signing its nonce again, and need not store it.
func (g *guard) sign(nonce string, s *session) string {
	mac := hmac.New(sha256.New, []byte(g.secret))
	fmt.Fprintf(mac, "%q%q", nonce, s.id)
	return nonce + "." + hex.EncodeToString(mac.Sum(nil))
}

// maxFormBytes is the size of the largest form. The broker's HTTP port has the same limit for any request body.
const maxFormBytes = 32 << 10

// readForm fills r.PostForm. It returns an error unless the form comes from a page of this console.
func (g *guard) readForm(w http.ResponseWriter, r *http.Request, s *session) error {
	if err := g.origins.Check(r); err != nil {
		return problem{
			status: http.StatusForbidden,
			title:  "The request comes from another site",
			text:   "Nothing has changed. Only the pages of this console can start its actions.",
		}
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	err := r.ParseForm()
	if err == nil {
		err = r.ParseMultipartForm(maxFormBytes) // all of it stays in memory
	}
	if err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return problem{
			status: http.StatusBadRequest,
			title:  "The form cannot be read",
			text:   "Nothing has changed. The form is damaged, or larger than " + formatBytes(maxFormBytes) + ".",
		}
	}
	token := r.PostForm.Get("token")
	nonce, _, _ := strings.Cut(token, ".")
	if !hmac.Equal([]byte(token), []byte(g.sign(nonce, s))) {
		return problem{
			status: http.StatusForbidden,
			title:  "The form is not valid",
			text: "Nothing has changed. The form is from another site, or from before a login, a logout or a restart of the broker. " +
				"Open it again.",
		}
	}
	return nil
}

// digest returns a short hash of some texts.
func digest(texts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", texts))
	return hex.EncodeToString(sum[:16])
}

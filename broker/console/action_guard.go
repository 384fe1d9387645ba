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

// guard keeps pages of other sites from acting through the user's browser. It does not rely on the checks of
// the HTTP port, which accepts more names, and a console without a login has no cookie that would protect it.
type guard struct {
	hosts   []string
	secret  string
	origins http.CrossOriginProtection
}

func newGuard(hosts []string) *guard { return &guard{hosts: hosts, secret: rand.Text()} }

// checkHost guards against DNS rebinding: whoever controls a name can serve a page under it, and then let it
// point to this broker. That page could read a form with its token. In a local network, names such as
// printer.local are anybody's. A login is safe, because the browser sends its cookie only to the real name.
func (g *guard) checkHost(r *http.Request, s *session) error {
	plain := func(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
	host := plain((&url.URL{Host: r.Host}).Hostname())
	_, notAddress := netip.ParseAddr(host)
	if s.id != anonymous || notAddress == nil || host == "localhost" ||
		host != "" && slices.ContainsFunc(g.hosts, func(name string) bool { return plain(name) == host }) {
		return nil
	}
	return problem{status: http.StatusForbidden, title: "Actions are off under this name", text: "Another site could use the name " + quote(host) +
		". Without a login, actions need localhost, an IP address, or a name in metrics.listener.hosts."}
}

// isStranger reports whether the visitor is on another machine, and has not logged in. Whatever the ACLs say, a stranger gets no
// action that needs a right on the cluster. That includes the settings of brokers: their listeners decide who a client is, and
// where it sends its password.
func (r *request) isStranger() bool {
	return r.session.id == anonymous && !r.local.isOwnMachine(r.Request)
}

var errStranger = problem{status: http.StatusForbidden, title: "This needs a login", text: "Without a login, only a browser on the broker's own machine " +
	"can change users, ACLs, quotas and the settings of brokers. Log in if the brokers have users, open the console there as localhost and without a proxy, or use the gracchus command."}

// token returns the secret of a new form. It is valid for one session, until the broker stops.
func (g *guard) token(s *session) string { return g.sign(rand.Text(), s) }

func (g *guard) sign(nonce string, s *session) string {
	mac := hmac.New(sha256.New, []byte(g.secret))
	fmt.Fprintf(mac, "%q%q", nonce, s.id)
	return nonce + "." + hex.EncodeToString(mac.Sum(nil))
}

// maxFormBytes is the limit of the HTTP port for a body.
const maxFormBytes = 32 << 10

// readForm fills r.PostForm. It returns an error unless the form comes from a page of this console.
func (g *guard) readForm(w http.ResponseWriter, r *http.Request, s *session) error {
	if g.origins.Check(r) != nil {
		return problem{status: http.StatusForbidden, title: "The request comes from another site", text: "Nothing has changed. Only the pages of this console can start its actions."}
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	err := r.ParseForm()
	if err == nil {
		err = r.ParseMultipartForm(maxFormBytes) // all of it stays in memory
	}
	if err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return problem{status: http.StatusBadRequest, title: "The form cannot be read", text: "Nothing has changed. The form is damaged, or larger than " + formatBytes(maxFormBytes) + "."}
	}
	token := r.PostForm.Get("token")
	if nonce, _, _ := strings.Cut(token, "."); !hmac.Equal([]byte(token), []byte(g.sign(nonce, s))) {
		return problem{status: http.StatusForbidden, title: "The form is not valid", text: "Nothing has changed. The form is from another site, or from before a login, a logout or a restart of the broker. Open it again."}
	}
	return nil
}

// digest returns a short text that stands for some texts.
func digest(texts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", texts))
	return hex.EncodeToString(sum[:16])
}

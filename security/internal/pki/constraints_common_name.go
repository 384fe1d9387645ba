package pki

import (
	"crypto/x509"
	"encoding/asn1"
	"net"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// The name constraints of a CA permit or exclude domains, addresses and mailboxes. crypto/x509 checks them against a certificate's
// alternative names. But a certificate can also have such names in its subject.

var (
	hostName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9-]*(\.[A-Za-z0-9][A-Za-z0-9-]*)*$`)
	oidEmail = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
)

// checkCommonNameAndMailbox applies constraints to the parts of the subject that stand in for missing
// alternative names, as Java does: the common name, and the mailbox.
func checkCommonNameAndMailbox(ca, c *x509.Certificate, role Role) error {
	if err := checkCommonName(ca, c, role); err != nil {
		return err
	}
	if len(AlternativeNames(c)) > 0 {
		return nil
	}
	for _, a := range c.Subject.Names {
		if mailbox, ok := a.Value.(string); ok && a.Type.Equal(oidEmail) {
			contains := func(base string) bool { return inMailboxSubtree(mailbox, base) }
			if err := checkName(mailbox, ca.PermittedEmailAddresses, ca.ExcludedEmailAddresses, contains); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkCommonName checks the common name as an address or as a host name, unless the certificate has alternative names of
// that form.
func checkCommonName(ca, c *x509.Certificate, role Role) error {
	name := c.Subject.CommonName
	if ip := net.ParseIP(name); ip != nil {
		if len(c.IPAddresses) > 0 {
			return nil
		}
		return checkName(name, ca.PermittedIPRanges, ca.ExcludedIPRanges, func(n *net.IPNet) bool { return n.Contains(ip) })
	}
	if len(c.DNSNames) > 0 {
		return nil
	}
	// A client's common name needs no check if it is no host name, such as "Alice Smith". A server's common name is always checked,
	// because it can match a host without being a valid host name: "*.example.com".
	isServerName := role != Client && name != ""
	if !hostName().MatchString(name) && !isServerName {
		return nil
	}
	return checkName(name, ca.PermittedDNSDomains, ca.ExcludedDNSDomains, func(domain string) bool { return inDomain(name, domain) })
}

// inDomain reports whether a host is a domain or below it. A domain with a dot in front has only
// the hosts below it.
func inDomain(host, domain string) bool {
	host = strings.ToLower(host)
	domain = strings.ToLower(domain)
	return domain == "" || host == domain || strings.HasSuffix(host, "."+strings.TrimPrefix(domain, "."))
}

// inMailboxSubtree reports whether a mailbox is in the subtree of base. base is a mailbox, a host, or a
// domain with a dot in front.
func inMailboxSubtree(mailbox, base string) bool {
	host := mailbox[strings.LastIndexByte(mailbox, '@')+1:]
	inBaseDomain := strings.HasPrefix(base, ".") && inDomain(host, base)
	return strings.EqualFold(base, mailbox) || strings.EqualFold(base, host) || inBaseDomain
}

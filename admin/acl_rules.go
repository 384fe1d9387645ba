package admin

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file finds ACLs that brokers would store, but that cannot have the effect that their author wants.

// CheckPrincipal returns an error unless the text has a type and a name, as in User:alice.
func CheckPrincipal(principal string) error {
	if _, err := protocol.ParsePrincipal(principal); err != nil {
		return fmt.Errorf("%q is no principal; write User:%s", principal, strings.TrimPrefix(principal, ":"))
	}
	return nil
}

// CheckEffect returns an error if the ACL has one of the usual mistakes that make it match nothing. Brokers store most such ACLs
// without complaint, and a Deny of that kind stops nobody.
func (a ACL) CheckEffect() error {
	mistakes := a.mistakes()
	if len(mistakes) == 0 {
		return nil
	}
	return mistakes[0]
}

// mistakes checks the ACL's principal, resource name and host. It returns an error for each of them that can match nothing.
func (a ACL) mistakes() (errs []error) {
	b := a.Binding()
	for _, err := range []error{a.principalMistake(b.Principal), a.resourceMistake(b.Pattern), a.hostMistake()} {
		if err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

func (a ACL) principalMistake(parsed protocol.Principal) error {
	user := strings.TrimSpace(parsed.Name)
	switch {
	case parsed != protocol.User(user): // the principal's type is not "User", or its name has spaces around it
		return fmt.Errorf("the principal %q matches no client; write User:%s", a.Principal, user)
	case user != acl.Any && strings.HasSuffix(user, acl.Any):
		return fmt.Errorf("the * in %s is no wildcard; write User:* for everybody, or name each user", a.Principal)
	}
	return nil
}

func (a ACL) resourceMistake(p acl.Pattern) error {
	switch {
	case p.Kind == acl.Prefixed && p.Name == acl.Any:
		return errors.New("a * is no wildcard as a prefix; for all names, make it the exact name")
	case !p.IsWildcard() && strings.HasSuffix(a.ResourceName, acl.Any):
		return fmt.Errorf("a * is a wildcard only as the whole, exact name; for %q, leave it out and make the name a prefix", a.ResourceName)
	case p.Type == acl.Topic && !matchesSomeTopic(p):
		return fmt.Errorf("no topic can have the name %q; each topic needs its own ACL", a.ResourceName)
	}
	return nil
}

func (a ACL) hostMistake() error {
	if acl.NamesNetwork(a.Host) {
		return acl.CheckNetwork(a.Host)
	}
	_, err := netip.ParseAddr(a.Host)
	isAddress := err == nil
	switch {
	case !isAddress && a.Host != acl.Any:
		return fmt.Errorf("the host %q matches no client; write an IP address, a network such as 10.0.0.0/8, or * for all", a.Host)
	case acl.Host(a.Host) != a.Host: // brokers compare the text with Java's spelling, which does not shorten IPv6 addresses
		return fmt.Errorf("the host %q matches no client; write it as %s", a.Host, acl.Host(a.Host))
	}
	return nil
}

func matchesSomeTopic(p acl.Pattern) bool {
	if p.IsWildcard() || protocol.ValidateTopicName(p.Name) == nil {
		return true
	}
	// A prefix need not be a valid name itself. For example, "." is not valid, but it is a prefix of the valid name ".x".
	return p.Kind == acl.Prefixed && protocol.ValidateTopicName(p.Name+"x") == nil
}

// doubt returns the reason why an ACL probably matches nothing or too much, or "". It is for ACLs that pass CheckEffect.
func (a ACL) doubt() string {
	b := a.Binding()
	address, _ := netip.ParseAddr(a.Host)   // the zero address for * and for a network
	written, _ := netip.ParsePrefix(a.Host) // the zero prefix unless the host is a network
	switch user := b.Principal.Name; {
	case strings.Contains(user, protocol.UserType+":"): // as in User:alice,User:bob
		return fmt.Sprintf("%q is the name of one user; write User: once, and give each principal its own ACL", user)
	case user != acl.Any && strings.Contains(user, acl.Any):
		return fmt.Sprintf("the * in %s is no wildcard; write User:* for everybody, or name each user", a.Principal)
	case user != protocol.Anonymous.Name && strings.EqualFold(user, protocol.Anonymous.Name):
		return fmt.Sprintf("clients without a login are %s, and not %s", protocol.Anonymous, a.Principal)
	case !b.IsWildcard() && strings.Contains(b.Name, acl.Any):
		return fmt.Sprintf("the * in %q is no wildcard; an ACL is for one name, for a prefix, or with * alone for all names", b.Name)
	case b.Type == acl.User && b.Kind == acl.Literal && !b.IsWildcard() && !strings.HasPrefix(b.Name, protocol.UserType+":"):
		// A resource of the type User is the owner of delegation tokens, and its name must be a whole principal.
		return fmt.Sprintf("the resource %q matches no owner of tokens; write User:%s", b.Name, b.Name)
	case address.IsUnspecified():
		return fmt.Sprintf("the host %q matches no client; write * for all", a.Host)
	case written != written.Masked():
		return fmt.Sprintf("the host %s stands for the whole network %s; for one address, write %s",
			a.Host, written.Masked(), acl.Host(written.Addr().String()))
	case acl.IsWholeFamily(a.Host):
		return fmt.Sprintf("the network %s has either all IPv4 or all IPv6 clients; write * for both", a.Host)
	}
	return ""
}

// aclMistakes returns a warning for each mistake that makes one of the ACLs ineffective. A mistake that many ACLs share
// appears once.
func aclMistakes(acls []ACL) (warnings []string) {
	const maxMistakes = 20
	seen := map[string]bool{}
	warn := func(mistake string) {
		if mistake != "" && !seen[mistake] {
			seen[mistake] = true
			warnings = append(warnings, mistake)
		}
	}
	for _, a := range acls {
		mistakes := a.mistakes()
		for _, err := range mistakes {
			warn(err.Error())
		}
		if len(mistakes) == 0 {
			warn(a.doubt())
		}
	}
	if more := len(warnings) - maxMistakes; more > 0 {
		warnings = append(warnings[:maxMistakes], "the ACLs have "+text.Count(more, "more such mistake"))
	}
	for _, err := range missingOperations(acls) {
		warnings = append(warnings, err.Error())
	}
	return warnings
}

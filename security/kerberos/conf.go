package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// conf has the settings of a krb5.conf, the configuration of Kerberos, that matter to a broker.
type conf struct {
	defaultRealm string
	clockSkew    time.Duration // how much clocks may differ

	kdcs                map[string][]string // host:port, by realm
	realms              map[string]string   // the realm of a host (a.example.com) or of a domain (.example.com)
	lookUpKDCs          bool                // find missing KDCs by DNS
	lifetime            time.Duration       // of the tickets to ask for
	keytab              string              // the default keytab, for accounts that name no keytab
	acceptedEncryptions encryptions

	capaths map[[2]string][]string // for {client's realm, service's realm}, the realms in between
}

func readConf(path string) (*conf, error) {
	p := &confParser{values: map[confKey][]string{}}
	if err := p.parseFile(path, 0); err != nil {
		return nil, err
	}
	clockSkew, err := p.duration("clockskew", 5*time.Minute)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	lifetime, err := p.duration("ticket_lifetime", 24*time.Hour)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	c := &conf{
		defaultRealm:        p.libdefault("default_realm"),
		keytab:              p.libdefault("default_keytab_name"),
		clockSkew:           clockSkew,
		lifetime:            lifetime,
		lookUpKDCs:          isTrue(cmp.Or(p.libdefault("dns_lookup_kdc"), p.libdefault("dns_fallback"), "true")),
		kdcs:                map[string][]string{},
		realms:              map[string]string{},
		acceptedEncryptions: strong,
		capaths:             map[[2]string][]string{},
	}
	if isTrue(p.libdefault("allow_weak_crypto")) {
		c.acceptedEncryptions = slices.Concat(strong, weak)
	}
	c.addRealms(p)
	return c, nil
}

// libdefault returns a setting of the section [libdefaults], or "". If it is given several times, the first counts.
func (p *confParser) libdefault(name string) string {
	if all := p.values[confKey{section: "libdefaults", name: name}]; len(all) > 0 {
		return all[0]
	}
	return ""
}

func (p *confParser) duration(name string, fallback time.Duration) (time.Duration, error) {
	value := p.libdefault(name)
	if value == "" {
		return fallback, nil
	}
	d, err := parseDuration(value)
	if err != nil {
		return 0, fmt.Errorf("%s = %s: %w", name, value, err)
	}
	return d, nil
}

// addRealms adds the sections about realms. A value has the form [section] block = { name = value }, where the block is optional.
func (c *conf) addRealms(p *confParser) {
	for _, k := range p.keys {
		switch {
		case k.section == "realms" && k.name == "kdc": // REALM = { kdc = HOST }
			c.kdcs[k.block] = kdcAddresses(p.values[k])
		case k.section == "domain_realm": // HOST = REALM
			c.realms[strings.ToLower(k.name)] = p.values[k][0]
		case k.section == "capaths" && k.block != "": // FROM = { TO = BETWEEN }
			between := strings.Fields(strings.Join(p.values[k], " "))
			between = slices.DeleteFunc(between, func(realm string) bool { return realm == "." }) // a dot stands for a direct path
			c.capaths[[2]string{k.block, k.name}] = between
		}
	}
}

func kdcAddresses(values []string) (addresses []string) {
	for _, value := range values {
		address := strings.TrimSpace(strings.TrimSuffix(value, "*"))
		addresses = append(addresses, withPort(address))
	}
	return addresses
}

func isTrue(value string) bool {
	return slices.Contains([]string{"true", "yes", "y", "t", "on", "1"}, strings.ToLower(value))
}

func withPort(host string) string {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host
	}
	return net.JoinHostPort(strings.Trim(host, "[]"), "88")
}

// durationSyntax has four optional groups: days, hours, minutes and seconds. A number without a unit is seconds.
var durationSyntax = lazyregexp.New(`^(?:(\d+)d)?\s*(?:(\d+)h)?\s*(?:(\d+)m)?\s*(?:(\d+)s?)?$`)

// parseDuration parses a duration of krb5.conf, such as 300, 1d 2h 3m 4s or 1:30:00.
func parseDuration(text string) (time.Duration, error) {
	var parts []string
	units := []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second}
	if strings.Contains(text, ":") {
		parts = strings.Split(text, ":")
		units = units[1:]
	} else if m := durationSyntax().FindStringSubmatch(strings.ToLower(text)); m != nil {
		parts = m[1:]
	}
	var sum time.Duration
	for i, part := range parts {
		if part == "" {
			continue
		}
		n, err := strconv.ParseInt(part, 10, 32)
		if err != nil || n < 0 || i >= len(units) {
			return 0, errors.New("write a duration such as 300s, 24h or 7d")
		}
		sum += time.Duration(n) * units[i]
	}
	if sum == 0 { // the text has neither of the two forms, or the duration is zero
		return 0, errors.New("write a duration such as 300s, 24h or 7d")
	}
	return sum, nil
}

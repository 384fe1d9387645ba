package config

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// setVersions sets the range of TLS versions. It ignores the unsafe versions before TLS 1.2 even if they are listed,
// as Java does.
func (t *TLS) setVersions(property string, protocols []string) error {
	if len(protocols) == 0 {
		protocols = []string{"TLSv1.2", "TLSv1.3"}
	}
	for _, p := range protocols {
		var version uint16
		switch p {
		case "TLSv1.2":
			version = tls.VersionTLS12
		case "TLSv1.3":
			version = tls.VersionTLS13
		case "TLSv1", "TLSv1.1", "SSLv3", "SSLv2Hello":
			t.warnings = append(t.warnings, fmt.Sprintf("%s: %s is not used, because it is not safe", property, p))
			continue
		default:
			return wrongValue(property, p, "TLSv1.2 and TLSv1.3")
		}
		if t.MinVersion == 0 || version < t.MinVersion {
			t.MinVersion = version
		}
		t.MaxVersion = max(t.MaxVersion, version)
	}
	if t.MaxVersion == 0 {
		return wrongValue(property, strings.Join(protocols, ","), "TLSv1.2 or TLSv1.3 among others")
	}
	return nil
}

// setCipherSuites sets the cipher suites for TLS 1.2. If the list has no suite for TLS 1.2, or none
// for TLS 1.3, that version is switched off, as in Java.
func (t *TLS) setCipherSuites(property string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	has12, has13 := false, false
	for _, name := range names {
		suite := cipherSuite(name)
		switch {
		case suite == nil:
			t.warnings = append(t.warnings, fmt.Sprintf("%s: %s is not available", property, name))
		case slices.Contains(suite.SupportedVersions, tls.VersionTLS13):
			has13 = true
		default:
			has12 = true
			t.CipherSuites = append(t.CipherSuites, suite.ID)
		}
	}
	if !has12 {
		t.MinVersion = max(t.MinVersion, tls.VersionTLS13)
	}
	if !has13 {
		t.MaxVersion = min(t.MaxVersion, tls.VersionTLS12)
	}
	if t.MinVersion > t.MaxVersion {
		return wrongValue(property, strings.Join(names, ","),
			"at least one cipher suite that is available for the enabled protocols, "+
				"such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or TLS_AES_128_GCM_SHA256")
	}
	return nil
}

// cipherSuite finds a cipher suite by its name. Java also knows some by the prefix SSL_.
func cipherSuite(name string) *tls.CipherSuite {
	if rest, old := strings.CutPrefix(name, "SSL_"); old {
		name = "TLS_" + rest
	}
	all := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	if i := slices.IndexFunc(all, func(s *tls.CipherSuite) bool { return s.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

package config

import (
	"slices"
	"strings"
	"testing"
)

func TestSchemaRegistry(t *testing.T) {
	s, _, err := Load("", []string{registryURL + "=https://a:8081/,https://b/sr", registryUser + "=alice:se:cret", registryPrefix + "ssl.truststore.location=/ca.pem"})
	if err != nil {
		t.Fatal(err)
	}
	r := s.Broker().SchemaRegistry
	if !slices.Equal(r.URLs, []string{"https://a:8081", "https://b/sr"}) || r.User != "alice" || r.Password != "se:cret" || r.TLS.TrustStore.Location != "/ca.pem" || !r.TLS.CheckHostname {
		t.Errorf("got %+v", r)
	}
	for want, given := range map[string][]string{
		"http or https URLs":  {registryURL + "=registry:8081"},
		"URLs without a user": {registryURL + "=https://alice:secret@a"},
		"user:password":       {registryURL + "=https://a", registryUser + "=secret"},
		"https URLs, because": {registryURL + "=http://a", registryPrefix + "ssl.truststore.location=/ca.pem"},
	} {
		if _, _, err := Load("", given); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q and no password", given, err, want)
		}
	}
}

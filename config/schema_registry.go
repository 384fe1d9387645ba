package config

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
)

// SchemaRegistry says how to reach a registry with Confluent's REST API. The console and "gracchus consume" decode
// records with its schemas.
type SchemaRegistry struct {
	URLs     []string // of the same registry; without a user, and without a slash at the end
	User     string   // "": without authentication
	Password Secret
	TLS      TLS           // for https
	Timeout  time.Duration // for one schema with its references, at each URL
}

// The names of the broker properties. In a client's file, the names lack "gracchus.", as with Confluent's clients.
const (
	registryPrefix  = "gracchus.schema.registry."
	registryURL     = registryPrefix + "url"
	registryUser    = registryPrefix + "basic.auth.user.info"
	registryTimeout = registryPrefix + "timeout.ms"
)

// registryProperties are rows for brokerTable, the table of all broker properties.
var registryProperties = []property{
	{name: registryURL, kind: kindList, value: "", own: true,
		doc: "The console decodes Avro, Protobuf and JSON Schema records with the schemas of the registry at these http " +
			"or https URLs. It uses the first one that responds."},
	{name: registryUser, kind: kindPassword, value: null, own: true,
		doc: "This is user:password for the schema registry."},
	{name: registryTimeout, kind: kindInt, value: "3000", valid: atLeast(1), own: true,
		doc: "The schema registry has this many milliseconds to send a schema with its references."},
	{name: registryPrefix + "ssl.truststore.location", kind: kindString, value: "", own: true,
		doc: "This file has the CAs of the schema registry, as PEM, PKCS12 or JKS. " +
			"If it is empty, the CAs of this machine are trusted."},
	{name: registryPrefix + "ssl.truststore.password", kind: kindPassword, value: null, own: true,
		doc: "This is the password of the trust store for the schema registry."},
	{name: registryPrefix + "ssl.keystore.location", kind: kindString, value: "", own: true,
		doc: "This file has the key and the certificate with which the broker authenticates at the schema registry, " +
			"as PEM, PKCS12 or JKS."},
	{name: registryPrefix + "ssl.keystore.password", kind: kindPassword, value: null, own: true,
		doc: "This is the password of the key store for the schema registry."},
	{name: registryPrefix + "ssl.key.password", kind: kindPassword, value: null, own: true,
		doc: "This is the password of the key in the key store for the schema registry."},
}

// schemaRegistryOf returns the settings in v, or nil if there is no URL. The keys of v are names of broker properties, even for a
// client. Errors use the names that the user has written, which begin with shownPrefix.
func schemaRegistryOf(v values, shownPrefix string) (*SchemaRegistry, error) {
	store := func(name string) Store {
		return Store{
			Properties: shownPrefix + name, // the common prefix of the store's properties
			Location:   v.string(registryPrefix + name + ".location"),
			Password:   Secret(v.string(registryPrefix + name + ".password")),
		}
	}
	r := &SchemaRegistry{
		Timeout: v.millis(registryTimeout),
		TLS:     TLS{CheckHostname: true, TrustStore: store("ssl.truststore"), KeyStore: store("ssl.keystore")},
	}
	r.TLS.KeyStore.KeyPassword = Secret(v.string(registryPrefix + "ssl.key.password"))
	if err := r.TLS.setVersions("", nil); err != nil { // no property chooses the versions of TLS, so the defaults apply
		return nil, err
	}
	// A password in a URL could be read by everybody who may describe the broker. Test all URLs first, so that the errors below never
	// quote a part of a password. This error shows "[hidden]" in place of the value.
	if strings.Contains(v.string(registryURL), "@") {
		return nil, wrongValue(shownPrefix+"url", hidden, "URLs without a user; write user:password in "+shownPrefix+"basic.auth.user.info")
	}
	for _, address := range v.list(registryURL) {
		u, err := url.Parse(address)
		switch {
		case err != nil || !isHTTPURL(u) || strings.ContainsAny(address, "?#"):
			return nil, wrongValue(shownPrefix+"url", address, "http or https URLs, such as https://registry:8081")
		case u.Scheme == "http" && (r.TLS.TrustStore.Exists() || r.TLS.KeyStore.Exists()):
			return nil, wrongValue(shownPrefix+"url", address,
				"https URLs, because "+shownPrefix+"ssl.truststore.location or "+shownPrefix+"ssl.keystore.location is set")
		}
		r.URLs = append(r.URLs, strings.TrimRight(address, "/"))
	}
	if len(r.URLs) == 0 {
		return nil, nil
	}
	if info := v.string(registryUser); info != "" {
		user, password, found := strings.Cut(info, ":")
		if !found || user == "" {
			return nil, wrongValue(shownPrefix+"basic.auth.user.info", hidden, "user:password")
		}
		r.User = user
		r.Password = Secret(password)
	}
	return r, nil
}

// SchemaRegistry returns the settings from the properties of Confluent's clients, or nil if they name no registry.
// An address that is not "" replaces schema.registry.url.
//
// It translates the properties of the client's file (c.given) to the brokers' names, and parses them as a broker would.
func (c *Client) SchemaRegistry(address string) (*SchemaRegistry, error) {
	const prefix = "schema.registry."
	translated := map[string]string{
		registryURL:  cmp.Or(address, c.given[prefix+"url"]),
		registryUser: cmp.Or(c.given[prefix+"basic.auth.user.info"], c.given["basic.auth.user.info"]),
	}
	if trim(translated[registryURL]) == "" {
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(c.given)) {
		p := brokerTable.byName["gracchus."+name]
		switch {
		case !strings.HasPrefix(name, prefix): // not about the registry
		case name == prefix+"url", name == prefix+"basic.auth.user.info": // translated above
		case p != nil: // brokers have the same property
			if _, invalid := p.parse(c.given[name]); invalid != nil {
				return nil, wrongValue(name, c.given[name], p.accepts()) // every password is valid, so this error never shows one
			}
			translated[p.name] = c.given[name]
		case strings.HasPrefix(name, prefix+"ssl.") && !strings.HasSuffix(name, "store.type"):
			// Other TLS properties are refused. Only the type of a store can be ignored, because the file's content shows it.
			return nil, fmt.Errorf("%s is not supported; the schema registry takes the location and the password of a "+
				"trust store and a key store, and %sssl.key.password", name, prefix)
		}
	}
	// Confluent's clients also accept a user in the URL, but schemaRegistryOf does not. Move the user to its own property.
	var addresses []string
	for _, one := range splitNonEmpty(translated[registryURL]) {
		if u, err := url.Parse(one); err == nil && u.User != nil {
			password, _ := u.User.Password()
			translated[registryUser] = u.User.Username() + ":" + password
			u.User = nil
			one = u.String()
		}
		addresses = append(addresses, one)
	}
	translated[registryURL] = strings.Join(addresses, ",")
	v, _ := brokerTable.parseAll(translated) // checked above
	return schemaRegistryOf(v, prefix)
}

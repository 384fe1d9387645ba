package imageenv

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// This file turns the certificate files of Bitnami's Kafka image into the properties of key stores and trust stores.

// addStores sets the key store and the trust store of the listeners to the files in Bitnami's folder certs.
// It fails if a listener then lacks a store that it needs.
func (c *Container) addStores() error {
	format, err := c.env.choice("KAFKA_TLS_TYPE", "JKS", "PEM") // the first is the default
	if err != nil {
		return err
	}
	listeners := c.Properties.tlsListeners()
	if len(listeners) == 0 {
		return nil
	}
	keyStorePath, err := c.addKeyStore(format)
	if err != nil {
		return err
	}
	trustStorePath := c.addTrustStore(format)
	for _, l := range listeners {
		if err := c.Properties.checkStores(l, keyStorePath, trustStorePath); err != nil {
			return err
		}
	}
	return c.addTypesAndPasswords(format)
}

// addKeyStore uses Bitnami's file as the key store, if it exists and the operator has chosen no other. It returns that file's path
// even if the file is missing, so that an error can say where to mount it.
func (c *Container) addKeyStore(format string) (path string, err error) {
	path = c.certificateFile("kafka.keystore", format)
	hasKeyStore := c.Properties.has("ssl.keystore.location") || c.Properties.has("ssl.keystore.key")
	if hasKeyStore || !exists(path) {
		return path, nil
	}
	if format == "PEM" {
		c.Properties.fill("ssl.keystore.type", format)
		return path, c.fillKeyPair("ssl.keystore", "kafka.keystore")
	}
	c.Properties.fill("ssl.keystore.location", path)
	return path, nil
}

// addTrustStore is like addKeyStore, for the trust store. A variable can name another file, which is used even if it does not exist.
func (c *Container) addTrustStore(format string) (path string) {
	namedPath := c.env["KAFKA_TLS_TRUSTSTORE_FILE"]
	path = cmp.Or(namedPath, c.certificateFile("kafka.truststore", format))
	hasTrustStore := c.Properties.has("ssl.truststore.location") || c.Properties.has("ssl.truststore.certificates")
	if !hasTrustStore && (exists(path) || namedPath != "") {
		c.Properties.fill("ssl.truststore.location", path)
	}
	return path
}

// checkStores checks that a listener has the stores that it needs, from the general properties or from its own. The errors tell
// the operator to mount a missing store at the given path.
func (props propertyMap) checkStores(l listener, keyStorePath, trustStorePath string) error {
	hasAny := func(properties ...string) bool {
		return slices.ContainsFunc(properties, func(p string) bool { return props.has(p) || props.has(l.property(p)) })
	}
	if !hasAny("ssl.keystore.location", "ssl.keystore.key") {
		return fmt.Errorf("listener %s uses TLS and has no key store: mount it at %s", l.name, keyStorePath)
	}
	auth := props.value(l.property(clientAuthProperty))
	if !l.hasSASL() { // only then does the general property apply
		auth = cmp.Or(auth, props.value(clientAuthProperty))
	}
	// Without a trust store, every client with a certificate of a public CA would be accepted.
	if auth != "" && auth != "none" && !hasAny("ssl.truststore.location", "ssl.truststore.certificates") {
		return fmt.Errorf("listener %s asks for client certificates and has no trust store: mount it at %s, "+
			"or set KAFKA_TLS_CLIENT_AUTH=none", l.name, trustStorePath)
	}
	return nil
}

// addTypesAndPasswords completes the stores that are files. A store in PEM gets its type, and has no password. The other stores,
// and the key, get the password in KAFKA_CERTIFICATE_PASSWORD.
func (c *Container) addTypesAndPasswords(format string) error {
	passwordProperties := []string{"ssl.key.password"}
	for _, store := range []string{"ssl.keystore", "ssl.truststore"} {
		switch {
		case !c.Properties.has(store + ".location"): // it is no file
		case format == "PEM":
			c.Properties.fill(store+".type", format)
		case strings.EqualFold(c.Properties.value(store+".type"), "PEM"): // the operator has chosen PEM for this store alone
		default:
			passwordProperties = append(passwordProperties, store+".password")
		}
	}
	return c.fillFrom("KAFKA_CERTIFICATE_PASSWORD", passwordProperties...)
}

// certificateFile returns the path of a file in Bitnami's folder certs. If the file is missing, it returns the path at which the
// operator should mount it.
func (c *Container) certificateFile(name, extension string) string {
	name = filepath.Join("certs", name+"."+strings.ToLower(extension))
	return cmp.Or(c.mounted(name), filepath.Join(c.configFolders()[0], name))
}

// fillKeyPair sets the two properties of a key store in PEM to the content of the files name.key and name.pem.
func (c *Container) fillKeyPair(prefix, name string) error {
	extensionOf := map[string]string{prefix + ".key": "key", prefix + ".certificate.chain": "pem"}
	for property, extension := range extensionOf {
		text, err := readText(c.certificateFile(name, extension))
		if err != nil {
			return fmt.Errorf("a key store in PEM needs a .pem and a .key file: %w", err)
		}
		c.Properties.fill(property, text)
	}
	return nil
}

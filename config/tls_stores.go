package config

import (
	"strings"
)

// This file reads the properties of key stores and trust stores. nameInErrors returns a property's name as the operator wrote it,
// perhaps with a listener's prefix.

// Store names a key store or a trust store. It is a file, or PEM text in the settings. The zero
// value means that there is none.
type Store struct {
	Properties   string // the beginning of its properties' names, such as "ssl.keystore"
	Type         string // PEM, or JKS for all binary formats; "" means any format
	Location     string // the file
	Password     Secret
	KeyPassword  Secret // of the keys in it; "" means Password
	Key          Secret // PEM, instead of a file
	Certificates Secret // PEM, instead of a file
}

// Exists reports whether there is a store.
func (s Store) Exists() bool { return s.Location != "" || s.Certificates != "" }

// keyStoreOf reads the properties of a key store, and checks Kafka's rules between them.
func keyStoreOf(v values, nameInErrors func(string) string) (Store, error) {
	s, err := storeOf("ssl.keystore", v, nameInErrors)
	if err != nil {
		return s, err
	}
	s.KeyPassword = Secret(v.string("ssl.key.password"))
	s.Key = Secret(v.string("ssl.keystore.key"))
	s.Certificates = Secret(v.string("ssl.keystore.certificate.chain"))
	_, hasPassword := v.lookup("ssl.keystore.password") // it may be empty
	switch {
	case s.Key != "" && s.Certificates == "":
		return s, wrongValue(nameInErrors("ssl.keystore.key"), hidden, "a key only together with ssl.keystore.certificate.chain")
	case s.Certificates != "" && s.Key == "":
		return s, wrongValue(nameInErrors("ssl.keystore.certificate.chain"), hidden, "certificates only together with ssl.keystore.key")
	case s.Location != "" && s.Type != "PEM" && !hasPassword:
		return s, wrongValue(nameInErrors("ssl.keystore.location"), s.Location,
			"a file only together with ssl.keystore.password, unless ssl.keystore.type=PEM")
	}
	return s, s.checkInline("ssl.keystore.key", nameInErrors)
}

func trustStoreOf(v values, nameInErrors func(string) string) (Store, error) {
	s, err := storeOf("ssl.truststore", v, nameInErrors)
	if err != nil {
		return s, err
	}
	s.Certificates = Secret(v.string("ssl.truststore.certificates"))
	return s, s.checkInline("ssl.truststore.certificates", nameInErrors)
}

// storeOf reads the properties that key stores and trust stores share. All binary formats get the Type "JKS", because
// Java also ignores the difference: with either type, it reads both JKS and PKCS12 files.
func storeOf(prefix string, v values, nameInErrors func(string) string) (Store, error) {
	s := Store{Properties: prefix, Location: v.string(prefix + ".location"), Password: Secret(v.string(prefix + ".password"))}
	property := prefix + ".type"
	switch given := v.string(property); strings.ToUpper(given) {
	case "PEM":
		s.Type = "PEM"
		if s.Password != "" {
			return s, wrongValue(nameInErrors(prefix+".password"), hidden,
				"nothing with "+property+"=PEM; the password of an encrypted key is ssl.key.password")
		}
	case "", "JKS", "PKCS12", "JCEKS":
		s.Type = "JKS"
		if s.Password != "" && s.Location == "" {
			return s, wrongValue(nameInErrors(prefix+".password"), hidden, "a password only together with "+prefix+".location")
		}
	default:
		return s, notSupported(nameInErrors(property), given, "only JKS, PKCS12 and PEM are supported")
	}
	return s, nil
}

// checkInline checks the rules for a store whose content is in the settings.
func (s Store) checkInline(property string, nameInErrors func(string) string) error {
	switch {
	case s.Certificates == "":
		return nil
	case s.Type != "PEM":
		return wrongValue(nameInErrors(property), hidden, "PEM text only together with "+s.Properties+".type=PEM")
	case s.Location != "":
		return wrongValue(nameInErrors(property), hidden, "nothing when "+s.Properties+".location is set too")
	}
	return nil
}

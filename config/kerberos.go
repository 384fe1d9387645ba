package config

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
)

// Kerberos has the settings of one Kerberos account.
type Kerberos struct {
	Principal string   // service/host@REALM; without a realm it is in the default one
	KeyTab    string   // path; "" means default_keytab_name of krb5.conf
	Service   string   // the service name of the brokers: the part before the slash in their principals, such as kafka
	Rules     []string // sasl.kerberos.principal.to.local.rules
	ConfFile  string   // path of krb5.conf
}

const (
	kerberosServiceName = "sasl.kerberos.service.name"
	kerberosRules       = "sasl.kerberos.principal.to.local.rules"
)

// kerberosOf returns the account of a JAAS login module for GSSAPI. own has the parsed properties of the listener or client.
// connects is true if the account logs in to brokers, and false if it only accepts logins.
func kerberosOf(logins []jaas.Entry, own values, java JVM, connects bool) (*Kerberos, error) {
	k, err := kerberosAccount(logins, java)
	if err != nil {
		return nil, err
	}
	k.Rules = append([]string{}, own.list(kerberosRules)...) // an empty list must not become nil, which means the rule DEFAULT
	// The service name can come from a property or from an option of any login module.
	const anyModule = ""
	fromProperty := own.string(kerberosServiceName)
	fromModule, _ := jaas.Option(logins, anyModule, "serviceName")
	if fromProperty != "" && fromModule != "" && fromProperty != fromModule {
		return nil, fmt.Errorf("%s is %s, but the login module has serviceName=%s; remove one of them",
			kerberosServiceName, fromProperty, fromModule)
	}
	k.Service = cmp.Or(fromProperty, fromModule)
	if _, given := own.lookup(kerberosServiceName); given && k.Service == "" && !connects {
		// The property is set, but empty. Kafka allows that for an account that only accepts logins, and takes the service
		// name from the account's principal.
		if service, _, hasHost := strings.Cut(k.Principal, "/"); hasHost {
			k.Service = service
		}
	}
	if k.Service == "" {
		return nil, fmt.Errorf("%s is missing; it is the part before the slash in the principals of all brokers, such as kafka",
			kerberosServiceName)
	}
	return k, nil
}

// kerberosAccount reads the options of a Krb5LoginModule.
func kerberosAccount(logins []jaas.Entry, java JVM) (*Kerberos, error) {
	option := func(name string) string {
		value, _ := jaas.Option(logins, jaas.Kerberos, name)
		return value
	}
	k := &Kerberos{
		Principal: option("principal"),
		KeyTab:    option("keyTab"),
		ConfFile:  cmp.Or(java.Properties["java.security.krb5.conf"], "/etc/krb5.conf"),
	}
	switch {
	case !strings.EqualFold(option("useKeyTab"), "true"):
		return nil, errors.New("the login module Krb5LoginModule needs the options useKeyTab=true, keyTab and principal; " +
			"ticket caches and passwords are not supported")
	case k.Principal == "" || k.Principal == "*":
		return nil, errors.New(`the login module Krb5LoginModule needs the option principal, such as principal="kafka/host@REALM"`)
	}
	for _, name := range []string{"java.security.krb5.realm", "java.security.krb5.kdc"} {
		if java.Properties[name] != "" {
			return nil, fmt.Errorf("-D%s is not supported; name the realm and its KDCs in krb5.conf, "+
				"and that file with -Djava.security.krb5.conf", name)
		}
	}
	return k, nil
}

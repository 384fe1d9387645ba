package imageenv

import (
	"cmp"
	"fmt"
	"slices"
)

// This file reads the SASL users from the environment variables of Bitnami's Kafka image. There are users for clients, and one
// inter-broker user, as which this broker logs in at the other brokers.

const (
	clientUsersVar     = "KAFKA_CLIENT_USERS"
	clientPasswordsVar = "KAFKA_CLIENT_PASSWORDS"
	brokerUserVar      = "KAFKA_INTER_BROKER_USER"
	brokerPasswordVar  = "KAFKA_INTER_BROKER_PASSWORD"
)

// defaultUser is Bitnami's user for clients and for brokers. Everybody knows the password.
var defaultUser = User{"user", "bitnami"}

// accounts are the users that Bitnami's variables name.
type accounts struct {
	clients []User
	broker  User

	clientsHaveDefaultPassword bool
	brokerHasDefaultPassword   bool
}

// hasClientVariable reports whether a variable gives the names or the passwords of the clients.
func (env environment) hasClientVariable() bool {
	return env[clientUsersVar] != "" || env[clientPasswordsVar] != ""
}

// hasBrokerVariable reports whether a variable gives the name or the password of the inter-broker user.
func (env environment) hasBrokerVariable() bool {
	return env[brokerUserVar] != "" || env[brokerPasswordVar] != ""
}

// readAccounts reads the users from the variables. If neither variable for clients is set, the clients depend on operatorHasModules.
// If the operator has supplied JAAS login modules, which can list users themselves, a.clients is empty. Otherwise it has defaultUser.
func (env environment) readAccounts(operatorHasModules bool) (a accounts, err error) {
	if env.hasClientVariable() || !operatorHasModules {
		const separators = ",; \t\n"
		names := splitAtAny(cmp.Or(env[clientUsersVar], defaultUser.Name), separators)
		passwords := splitAtAny(cmp.Or(env[clientPasswordsVar], defaultUser.Password), separators)
		if len(names) != len(passwords) {
			return a, fmt.Errorf("%s has %d users, and %s has %d passwords: commas, semicolons and spaces separate them",
				clientUsersVar, len(names), clientPasswordsVar, len(passwords))
		}
		for i, name := range names {
			a.clients = append(a.clients, User{name, passwords[i]})
		}
		a.clientsHaveDefaultPassword = env[clientPasswordsVar] == ""
	}
	a.broker = User{cmp.Or(env[brokerUserVar], defaultUser.Name), env[brokerPasswordVar]}
	if a.broker.Password == "" {
		// If the broker's user is also a client, it keeps the client's password.
		if i := slices.IndexFunc(a.clients, func(u User) bool { return u.Name == a.broker.Name }); i >= 0 {
			a.broker.Password = a.clients[i].Password
		} else {
			a.broker.Password = defaultUser.Password
			a.brokerHasDefaultPassword = true
		}
	}
	return a, nil
}

package imageenv

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// This file gives the SASL users in the variables of Bitnami's Kafka image to the listeners. Each mechanism of a listener needs a
// JAAS login module, which is generated unless the operator has supplied one. The module for PLAIN lists its users. A module for SCRAM
// does not: the SCRAM users are in the property gracchus.scram.users.

const (
	jaasFile           = "kafka_jaas.conf"
	jaasProperty       = "sasl.jaas.config"
	mechanismsProperty = "sasl.enabled.mechanisms"
)

// userPlan is the state of addUsers while it goes through the listeners.
type userPlan struct {
	accounts         accounts // the users in the variables
	modulesAreInFile bool     // a file of the operator has the login modules, so none is generated

	// These fields collect the results.
	scramUsers     []User
	acceptsClients bool // some listener accepts accounts.clients
	acceptsBroker  bool // some listener accepts accounts.broker
}

// addUsers sets the login modules of the listeners with SASL, and the users for SCRAM.
func (c *Container) addUsers() error {
	listeners := slices.DeleteFunc(c.Properties.listeners(), func(l listener) bool { return !l.hasSASL() })
	if len(listeners) == 0 {
		if c.env.hasClientVariable() {
			return fmt.Errorf("%s is set, but no listener uses SASL: give one the protocol SASL_PLAINTEXT or SASL_SSL, "+
				"or remove the users and their passwords", clientUsersVar)
		}
		return nil
	}
	// Enable Bitnami's default mechanisms, unless the operator has chosen some, or has mounted a server.properties.
	if c.mountedPropertiesFile == "" && c.Properties.value(mechanismsProperty) == "" {
		c.Properties[mechanismsProperty] = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
	}
	plan, err := c.planUsers()
	if err != nil {
		return err
	}
	for _, l := range listeners {
		own := c.Properties.value(l.property(mechanismsProperty))
		mechanisms := cmp.Or(own, c.Properties.value(mechanismsProperty))
		for _, mechanism := range splitList(mechanisms) {
			if err := c.addMechanismUsers(plan, l, mechanism); err != nil {
				return err
			}
		}
	}
	if err := c.checkUsers(plan); err != nil {
		return err
	}
	return c.addSCRAMUsers(plan.scramUsers)
}

// planUsers reads the users from the variables, and finds out whether the operator has supplied login modules.
func (c *Container) planUsers() (*userPlan, error) {
	javaOptions, err := jvm.Read(c.Getenv)
	if err != nil {
		return nil, err
	}
	// The operator can supply modules in a file: a JAAS file that the Java options name, or a mounted server.properties.
	hasFile := javaOptions.Properties[jvm.LoginFile] != "" || c.mountedPropertiesFile != ""
	omitDefaultClient := hasFile || c.Properties.hasJAASProperty() // Bitnami's default client is only for an operator who supplies no module
	a, err := c.env.readAccounts(omitDefaultClient)
	if err != nil {
		return nil, err
	}
	return &userPlan{accounts: a, modulesAreInFile: c.takesModulesFromFile(hasFile)}, nil
}

// hasJAASProperty reports whether a property supplies the login module for some mechanism of some listener.
func (props propertyMap) hasJAASProperty() bool {
	for property := range props {
		if strings.HasSuffix(property, "."+jaasProperty) {
			return true
		}
	}
	return false
}

// takesModulesFromFile chooses between the operator's file and the variables. The first of these that exists wins:
//
//  1. kafka_jaas.conf in one of Bitnami's folders (prepareBitnami has added it to the Java options);
//  2. users in the variables;
//  3. any other file of the operator.
func (c *Container) takesModulesFromFile(hasFile bool) bool {
	switch {
	case c.mounted(jaasFile) != "":
		return true
	case c.env.hasClientVariable() || c.env.hasBrokerVariable():
		return false
	}
	return hasFile
}

// addMechanismUsers gives the users to one mechanism of a listener, if that is PLAIN or SCRAM.
func (c *Container) addMechanismUsers(plan *userPlan, l listener, mechanism string) error {
	isSCRAM := strings.HasPrefix(mechanism, "SCRAM-")
	if !isSCRAM && mechanism != "PLAIN" {
		return nil
	}
	login := saslLogin{isSCRAM: isSCRAM, includesBroker: c.isForBrokers(l, mechanism)}
	property := l.property(strings.ToLower(mechanism) + "." + jaasProperty)
	mustGenerateModule := !plan.modulesAreInFile && !c.Properties.has(property)
	switch {
	case mustGenerateModule:
		if err := c.setLoginModule(property, plan.accounts.loginModule(login)); err != nil {
			return err
		}
		plan.acceptUsers(login)
	case isSCRAM:
		// Unlike a module for PLAIN, the operator's module for SCRAM lists no users, so they are still added. That includes the
		// inter-broker user only if the operator has chosen it.
		hasChosenBrokerUser := c.env.hasBrokerVariable() && !plan.accounts.brokerHasDefaultPassword
		login.includesBroker = login.includesBroker && hasChosenBrokerUser
		plan.acceptUsers(login)
	}
	return nil
}

func (p *userPlan) acceptUsers(login saslLogin) {
	p.acceptsClients = true
	p.acceptsBroker = p.acceptsBroker || login.includesBroker
	if login.isSCRAM {
		p.scramUsers = append(p.scramUsers, p.accounts.usersOf(login)...)
	}
}

// isForBrokers reports whether the inter-broker user may log in at this listener with this mechanism. The
// listener must be the inter-broker listener. The mechanism must be the inter-broker mechanism, or else
// PLAIN if a variable sets that user's name or password.
func (c *Container) isForBrokers(l listener, mechanism string) bool {
	if l.name != c.Properties.interBroker() {
		return false
	}
	return mechanism == c.Properties.value("sasl.mechanism.inter.broker.protocol") || (mechanism == "PLAIN" && c.env.hasBrokerVariable())
}

// checkUsers returns an error if the variables name clients, but no listener accepts them. It warns of default passwords in use.
func (c *Container) checkUsers(plan *userPlan) error {
	a := plan.accounts
	switch {
	case c.env.hasClientVariable() && !plan.acceptsClients:
		return fmt.Errorf("%s has no effect, because no listener uses SCRAM, or PLAIN without a login module of your own: "+
			"remove the users and their passwords", clientUsersVar)
	case plan.acceptsClients && a.clientsHaveDefaultPassword:
		c.warn("clients get in with Bitnami's default password, which everybody knows: set %s and %s",
			clientUsersVar, clientPasswordsVar)
	}
	if plan.acceptsBroker && a.brokerHasDefaultPassword {
		c.warn("the user %s gets in with Bitnami's default password, which everybody knows: set %s", a.broker.Name, brokerPasswordVar)
	}
	return nil
}

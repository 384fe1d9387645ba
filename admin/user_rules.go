package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// The defaults of a new password.
const (
	DefaultMechanism  = scram.SHA512
	DefaultIterations = scram.MinIterations
)

// CheckUserAndIterations returns an error if brokers would refuse a password with this user name and these iterations.
func CheckUserAndIterations(user string, iterations int) error {
	if user == "" {
		return errors.New("the user needs a name")
	}
	if iterations < scram.MinIterations || iterations > scram.MaxIterations {
		return fmt.Errorf("%d iterations are not accepted: %d to %d are", iterations, scram.MinIterations, scram.MaxIterations)
	}
	return nil
}

// CheckVisibleName returns an error if a name has characters that nobody can see. Brokers accept such a user name, but it is
// probably a mistake.
func CheckVisibleName(name string) error {
	isHidden := func(r rune) bool { return !unicode.IsPrint(r) }
	if name != strings.TrimSpace(name) || !utf8.ValidString(name) || strings.ContainsFunc(name, isHidden) {
		return fmt.Errorf("the name %q has invisible characters", name)
	}
	return nil
}

// PasswordChange sets or deletes passwords of a user.
type PasswordChange struct {
	User       string
	Present    map[scram.Mechanism]int // the iterations of each password that the user has now; empty for a new user
	Mechanisms []scram.Mechanism       // those that change
	Delete     bool                    // true if the passwords are deleted, false if they are set
}

// ReviewPasswords returns the warnings for a change. It asks oneBroker for the super users and for the caller's own principal. If a
// password is replaced or deleted, it also asks all brokers for the user names with which they log in to each other. A failed
// request only means fewer warnings.
func ReviewPasswords(ctx context.Context, client *kgo.Client, oneBroker kmsg.Requestor, c PasswordChange) []string {
	reported, err := ReadPolicy(ctx, oneBroker)
	if err == nil && c.endsPassword() {
		reported.Brokers = ReadBrokerLogins(ctx, client, oneBroker)
	}
	return c.Warnings(reported)
}

// endsPassword reports whether a present password is replaced or deleted.
func (c PasswordChange) endsPassword() bool {
	return slices.ContainsFunc(c.Mechanisms, func(m scram.Mechanism) bool { return c.Present[m] != 0 })
}

// Warnings says whom the change locks out or lets in. reported holds facts from the brokers: the super users, the brokers' logins,
// and the user who makes the change (Author). It may be the zero value.
func (c PasswordChange) Warnings(reported Authorizer) (warnings []string) {
	if len(c.Present) == 0 {
		return c.warningsForNewUser(reported)
	}
	principal := protocol.User(c.User).String()
	if c.endsPassword() {
		isBrokersLogin := func(l accessstatus.Login) bool {
			isItsMechanism := func(m scram.Mechanism) bool { return m.String() == l.Mechanism }
			return l.Principal == principal && slices.ContainsFunc(c.Mechanisms, isItsMechanism)
		}
		hasReplication := !reported.Brokers.Alone // Alone: the cluster has only one live broker
		if slices.ContainsFunc(reported.Brokers.Logins, isBrokersLogin) && hasReplication {
			warnings = append(warnings, fmt.Sprintf("the brokers log in to each other as %s; "+
				"replication stops at their next connection, unless their settings have a valid password", quoteName(c.User)))
		}
		if reported.Author.Principal == principal {
			warnings = append(warnings, "this is your own user, so you cannot log in with its present password again")
		}
		warnings = append(warnings, "clients and brokers that use the present password cannot connect again; their open connections stay")
	}
	for _, m := range slices.Sorted(maps.Keys(c.Present)) {
		if !slices.Contains(c.Mechanisms, m) {
			warnings = append(warnings, fmt.Sprintf("the password of %s for %v stays valid", quoteName(c.User), m))
		}
	}
	return warnings
}

func (c PasswordChange) warningsForNewUser(reported Authorizer) (warnings []string) {
	if c.Delete {
		return nil
	}
	if err := CheckVisibleName(c.User); err != nil {
		warnings = append(warnings, err.Error())
	}
	principal := protocol.User(c.User)
	plain, hasType := strings.CutPrefix(c.User, protocol.UserType+":")
	switch {
	case hasType:
		warnings = append(warnings, fmt.Sprintf("ACLs for %s do not apply to a user with the name %q; write the plain name %q",
			c.User, c.User, plain))
	case c.User == acl.Any:
		warnings = append(warnings, "no ACL can name only the user *, because User:* is everybody")
	case principal == protocol.Anonymous:
		warnings = append(warnings, fmt.Sprintf("clients without a login are also %s, so they share the ACLs of this user", principal))
	}
	if slices.Contains(reported.Policy.SuperUsers, principal) {
		warnings = append(warnings, fmt.Sprintf("%s is a super user, so this password allows everything", quoteName(principal.String())))
	}
	return warnings
}

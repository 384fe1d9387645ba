package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// Users returns the users that authenticate with SCRAM. The users and their mechanisms are sorted.
func Users(ctx context.Context, client *kadm.Client) ([]kadm.DescribedUserSCRAM, error) {
	described, err := client.DescribeUserSCRAMs(ctx)
	users := described.Sorted()
	for i, u := range users {
		users[i].Err = explain.For(u.Err, u.ErrMessage, "its passwords")
		slices.SortFunc(u.CredInfos, func(a, b kadm.CredInfo) int { return cmp.Compare(a.Mechanism, b.Mechanism) })
	}
	return users, explain.For(err, "", "the list of users")
}

// UserPasswords returns the SCRAM mechanisms for which a user has a password, each with the iteration count of its hash.
// An unknown user has none.
func UserPasswords(ctx context.Context, client *kadm.Client, name string) (map[scram.Mechanism]int, error) {
	described, err := client.DescribeUserSCRAMs(ctx, name)
	if err == nil {
		err = described[name].Err
	}
	if errors.Is(err, kerr.ResourceNotFound) {
		return nil, nil
	}
	found := map[scram.Mechanism]int{}
	for _, c := range described[name].CredInfos {
		found[scram.Mechanism(c.Mechanism)] = int(c.Iterations)
	}
	return found, explain.For(err, described[name].ErrMessage, "user %s", name)
}

// SetPassword adds a user, or replaces its password for a mechanism. The client sends only a salted hash of the password.
func SetPassword(ctx context.Context, client *kadm.Client, name string, m scram.Mechanism, password string, iterations int) error {
	set := kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramMechanism(m), Iterations: int32(iterations), Password: password}
	altered, err := client.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{set})
	if err == nil {
		err = altered[name].Err
	}
	return explain.For(err, altered[name].ErrMessage, "user %s", name)
}

// DeletePasswords deletes a user's passwords for some mechanisms. It returns the mechanisms whose passwords it has deleted,
// also after an error.
func DeletePasswords(ctx context.Context, client *kadm.Client, name string, mechanisms []scram.Mechanism) (deleted []string, err error) {
	for _, m := range mechanisms { // one request each, because Kafka with KRaft refuses a request that changes a user twice
		altered, err := client.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: kadm.ScramMechanism(m)}}, nil)
		if err == nil {
			err = altered[name].Err
		}
		if err != nil {
			return deleted, explain.For(err, altered[name].ErrMessage, "the password of user %s for %s", name, m)
		}
		deleted = append(deleted, m.String())
	}
	return deleted, nil
}

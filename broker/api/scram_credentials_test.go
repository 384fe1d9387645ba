package api

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// fakeUsers has the user alice.
type fakeUsers struct {
	altered []users.Change
}

var fakeAlice = users.User{Name: "alice", Credentials: []users.Credential{{Mechanism: scram.SHA256, Iterations: 4096}, {Mechanism: scram.SHA512, Iterations: 8192}}}

func (*fakeUsers) All(context.Context) ([]users.User, error) { return []users.User{fakeAlice}, nil }

func (*fakeUsers) Describe(_ context.Context, names []string) (found []users.User, err error) {
	for _, name := range names {
		if name == fakeAlice.Name {
			found = append(found, fakeAlice)
		} else {
			found = append(found, users.User{Name: name, Err: apierror.New(kerr.ResourceNotFound, "no %s", name)})
		}
	}
	return found, nil
}

func (u *fakeUsers) Alter(_ context.Context, changes []users.Change) (results []users.Result) {
	u.altered = changes
	for _, c := range changes {
		results = append(results, users.Result{User: c.User})
	}
	return results
}

func TestDescribeUserScramCredentials(t *testing.T) {
	w := newWorld(t)
	const alice = "alice 0 [{1 4096} {2 8192}] \"\"; "
	for _, c := range []struct {
		names []string
		want  string
	}{{nil, alice}, {[]string{}, alice}, {[]string{"bob", "alice"}, "bob 91 [] \"no bob\"; " + alice}} {
		req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		if c.names != nil {
			req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{}
		}
		for _, name := range c.names {
			req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
		}
		resp := call[*kmsg.DescribeUserSCRAMCredentialsResponse](w, 0, req)
		got := ""
		for _, r := range resp.Results {
			var infos []string
			for _, i := range r.CredentialInfos {
				infos = append(infos, fmt.Sprintf("{%d %d}", i.Mechanism, i.Iterations))
			}
			got += fmt.Sprintf("%s %d %v %q; ", r.User, r.ErrorCode, infos, *r.ErrorMessage)
		}
		if resp.ErrorCode != 0 || got != c.want {
			t.Errorf("%q: %d, %s; want %s", c.names, resp.ErrorCode, got, c.want)
		}
	}
}

func TestAlterUserScramCredentials(t *testing.T) {
	w := newWorld(t)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "bob", Mechanism: 2}}
	req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "alice", Mechanism: 1, Iterations: 4096, Salt: []byte("s"), SaltedPassword: []byte("p")}, {Name: "bob", Mechanism: 1}}
	call[*kmsg.AlterUserSCRAMCredentialsResponse](w, 0, req)
	want := []users.Change{
		{User: "bob", Mechanism: scram.SHA512, Delete: true}, {User: "alice", Mechanism: scram.SHA256, Salt: []byte("s"), SaltedPassword: []byte("p"), Iterations: 4096},
		{User: "bob", Mechanism: scram.SHA256, Salt: []byte{}, SaltedPassword: []byte{}},
	}
	if got := fmt.Sprintf("%+v", w.users.altered); got != fmt.Sprintf("%+v", want) {
		t.Errorf("changes %s, want %+v", got, want)
	}

	// Other brokers refuse. The answer names each user once.
	w.control.active, w.users.altered = false, nil
	resp := call[*kmsg.AlterUserSCRAMCredentialsResponse](w, 0, req)
	var names []string
	for _, r := range resp.Results {
		names = append(names, r.User)
		if r.ErrorCode != kerr.NotController.Code {
			t.Errorf("%+v", r)
		}
	}
	if !slices.Equal(names, []string{"bob", "alice"}) || w.users.altered != nil {
		t.Errorf("users %v, changes %v", names, w.users.altered)
	}
}

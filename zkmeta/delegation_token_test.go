package zkmeta

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

var exampleToken = DelegationToken{
	ID: "mZ3aHYLPTfqOrLCDSrZXQA", Owner: protocol.User("CN=a b,O=*"), Requester: protocol.User("admin"), Renewers: []protocol.Principal{protocol.User("r~")},
	IssuedMS: 1, MaxMS: 3, ExpiresMS: 2,
}

const exampleTokenData = `{"version":3,"owner":"User%3ACN%3Da%20b%2CO%3D%2A","tokenRequester":"User%3Aadmin","renewers":["User%3Ar%7E"],"issueTimestamp":1,"maxTimestamp":3,"expiryTimestamp":2,"tokenId":"mZ3aHYLPTfqOrLCDSrZXQA"}`

func TestDelegationTokenData(t *testing.T) {
	if data, err := exampleToken.Encode(); err != nil || string(data) != exampleTokenData {
		t.Errorf("encoded %s, %v", data, err)
	}
	older := exampleToken
	older.Requester = older.Owner
	for data, want := range map[string]DelegationToken{
		exampleTokenData: exampleToken,
		strings.Replace(strings.Replace(exampleTokenData, `"version":3`, `"version":2`, 1), `"tokenRequester":"User%3Aadmin",`, "", 1): older,
	} {
		if got, err := DecodeDelegationToken(exampleToken.ID, []byte(data)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", data, got, err)
		}
	}
	for _, part := range []string{`"version":3`, `"owner":`, `"tokenRequester":`, `"renewers":`, `"issueTimestamp":`, `"maxTimestamp":`, `"expiryTimestamp":`, `"tokenId":"m`, `"User%3ACN`, `"User%3Ar`} {
		var broken *MalformedError
		if got, err := DecodeDelegationToken(exampleToken.ID, []byte(strings.Replace(exampleTokenData, part, `"x":`, 1))); !errors.As(err, &broken) {
			t.Errorf("without %s: %+v, %v", part, got, err)
		}
	}
	if _, err := (DelegationToken{ID: "x"}).Encode(); err == nil {
		t.Error("a token without an owner is written")
	}
}

func FuzzDelegationToken(f *testing.F) {
	seed(f, under(delegationTokensPath+"/"), exampleTokenData)
	decode := func(data []byte) (DelegationToken, error) { return readObject(data, readDelegationToken) }
	f.Fuzz(func(t *testing.T, data []byte) {
		if token, err := decode(data); err == nil {
			roundTrip(t, token, DelegationToken.Encode, decode)
		}
	})
}

func TestDelegationTokens(t *testing.T) {
	f := newFixture(t)
	f.ok(f.c.Tokens.Create(f.ctx, exampleToken))
	ids, err := f.admin.Tokens.IDs(f.ctx)
	if err != nil || len(ids) != 1 || ids[0] != exampleToken.ID {
		t.Fatalf("%v, %v", ids, err)
	}
	changed, err := f.c.Tokens.Update(f.ctx, exampleToken.ID, func(t *DelegationToken) error {
		t.ExpiresMS++
		return nil
	})
	f.ok(err)
	read, err := f.admin.Tokens.Get(f.ctx, []string{exampleToken.ID, "other"})
	if err != nil || len(read) != 2 || !reflect.DeepEqual(read[0], changed) || changed.ExpiresMS != exampleToken.ExpiresMS+1 || !errors.Is(read[1].Err, session.ErrNoNode) || read[1].ID != "other" {
		t.Errorf("%+v, %v; the update returned %+v", read, err, changed)
	}
	refusal := errors.New("no")
	if _, err := f.c.Tokens.Update(f.ctx, exampleToken.ID, func(*DelegationToken) error { return refusal }); !errors.Is(err, refusal) {
		t.Error(err)
	}
	f.ok(f.c.Tokens.Delete(f.ctx, exampleToken.ID))
	if _, err := f.c.Tokens.Update(f.ctx, exampleToken.ID, func(*DelegationToken) error { return nil }); !errors.Is(err, session.ErrNoNode) {
		t.Errorf("a deleted token is changed: %v", err)
	}
	found, err := f.admin.Tokens.Changes().Next(f.ctx, session.NewWatch(func(session.WatchEvent) {}))
	f.ok(err)
	if len(found.Notifications) != 3 {
		t.Errorf("%d notifications instead of 3", len(found.Notifications))
	}
	for _, n := range found.Notifications {
		if string(n.Data) != exampleToken.ID {
			t.Errorf("notification %+v", n)
		}
	}
}

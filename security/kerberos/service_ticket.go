package kerberos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// A KDC issues a ticket for a service to whoever presents a TGT for its realm. The login gives an account the TGT for its own realm. If
// the service is in another realm, each KDC on the path issues a TGT for the next one.

// ticketGranting is the first part of the names of KDCs: a TGT for the realm B is a ticket for the service krbtgt/B.
const ticketGranting = "krbtgt"

// maxRealms is how many realms may be on the way to a service.
const maxRealms = 10

// serviceTicket returns a ticket for a service. It asks for a new one each time, because the service may have changed its key. If no
// KDC responds, it returns the previous ticket while that is valid.
func (a *Account) serviceTicket(ctx context.Context, service principal) (ticket, error) {
	t, err := a.requestService(ctx, service)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.services[service] = t
		return t, nil
	}
	if last := a.services[service]; last.valid(time.Now()) && !Refused(err) {
		a.logger.Warn("no KDC responds; a ticket from earlier is used", "service", service.String(), "expires", last.until, "err", err)
		return last, nil
	}
	delete(a.services, service)
	return ticket{}, err
}

// requestService logs in, and goes from realm to realm until a KDC issues the ticket for the service.
func (a *Account) requestService(ctx context.Context, service principal) (ticket, error) {
	tgt, err := a.login(ctx)
	if err != nil {
		return ticket{}, err
	}
	realm := a.name.Realm
	for range maxRealms {
		var t ticket
		if realm == service.Realm {
			t, err = a.requestTicket(ctx, realm, tgt, service, nametype.KRB_NT_SRV_HST)
		} else {
			t, err = a.crossRealmTicket(ctx, realm, tgt, service.Realm)
		}
		if err != nil {
			return ticket{}, err
		}
		next, isTGT := t.leadsTo()
		if !isTGT {
			return t, nil
		}
		if service.First == ticketGranting {
			return t, nil
		}
		if realm == service.Realm {
			service.Realm = next // a referral: the KDC says that the service is in another realm
		}
		tgt = t
		realm = next
	}
	return ticket{}, fmt.Errorf("more than %d realms are on the way to %s", maxRealms, service)
}

// leadsTo returns the realm in which a TGT can be used, and false if the ticket is not a TGT.
func (t ticket) leadsTo() (realm string, leads bool) {
	name := t.SName.NameString
	if len(name) != 2 || name[0] != ticketGranting {
		return "", false
	}
	return name[1], true
}

// crossRealmTicket returns a ticket for the realm target, or for a realm on the path to it. Most KDCs know the path. If the
// KDC does not, it is asked for the intermediate realms that krb5.conf names, beginning with the one nearest to target.
func (a *Account) crossRealmTicket(ctx context.Context, realm string, tgt ticket, target string) (ticket, error) {
	requestFor := func(other string) (ticket, error) {
		kdc := principal{First: ticketGranting, Host: other, Realm: realm}
		return a.requestTicket(ctx, realm, tgt, kdc, nametype.KRB_NT_SRV_INST)
	}
	t, err := requestFor(target)
	refusal, refused := errors.AsType[messages.KRBError](err)
	knowsNoPath := refused && refusal.ErrorCode == errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN
	if !knowsNoPath {
		return t, err // a ticket, or an error that another realm would not cure
	}
	remaining := a.conf.realmsBetween(a.name.Realm, target)
	if i := slices.Index(remaining, realm); i >= 0 { // leave out the realms that were already reached
		remaining = remaining[i+1:]
	}
	for _, next := range slices.Backward(remaining) {
		if nextTGT, nextErr := requestFor(next); nextErr == nil {
			return nextTGT, nil
		}
	}
	return t, err
}

// requestTicket makes a single exchange with the KDC of one realm: it presents tgt, and asks for a ticket for service. kind is the
// Kerberos name type of the service.
func (a *Account) requestTicket(ctx context.Context, realm string, tgt ticket, service principal, kind int32) (ticket, error) {
	client := a.name.wire(nametype.KRB_NT_PRINCIPAL)
	settings := a.settings(a.conf.acceptedEncryptions)
	settings.LibDefaults.Canonicalize = true // allows the KDC to refer the request to another realm
	const noRenewal = false
	request, err := messages.NewTGSReq(client, realm, settings, tgt.Ticket, tgt.key, service.wire(kind), noRenewal)
	if err != nil {
		return ticket{}, err
	}
	if err := a.sign(&request, tgt); err != nil {
		return ticket{}, err
	}
	response, err := a.send(ctx, realm, &request)
	if err != nil {
		return ticket{}, explain(err, a.name, service)
	}
	var rep messages.TGSRep
	if err := rep.Unmarshal(response); err != nil {
		return ticket{}, fmt.Errorf("the KDC's response: %w", err)
	}
	plain, err := a.conf.acceptedEncryptions.decrypt(rep.EncPart, tgt.key, keyusage.TGS_REP_ENCPART_SESSION_KEY)
	if err != nil {
		return ticket{}, fmt.Errorf("the KDC's response cannot be decrypted: %w", err)
	}
	return a.ticketOf(rep.Ticket, plain, request.ReqBody.Nonce)
}

// sign adds to a request the proof that tgt belongs to this account. The library gokrb5 has added a proof already, but sign
// replaces it: the proof must name the account's realm, and gokrb5 names the realm that has issued tgt. The two differ on a path of
// realms A, B, C, where the account is in A, and the TGT for C comes from B.
func (a *Account) sign(request *messages.TGSReq, tgt ticket) error {
	body, err := request.ReqBody.Marshal()
	if err != nil {
		return err
	}
	method, err := crypto.GetEtype(tgt.key.KeyType)
	if err != nil {
		return err
	}
	proof, err := types.NewAuthenticator(a.name.Realm, request.ReqBody.CName)
	if err != nil {
		return err
	}
	proof.Cksum.CksumType = method.GetHashID()
	const usage = keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR_CHKSUM
	proof.Cksum.Checksum, err = method.GetChecksumHash(tgt.key.KeyValue, body, usage)
	if err != nil {
		return err
	}
	ap, err := messages.NewAPReq(tgt.Ticket, tgt.key, proof)
	if err != nil {
		return err
	}
	message, err := ap.Marshal()
	request.PAData = types.PADataSequence{{PADataType: patype.PA_TGS_REQ, PADataValue: message}}
	return err
}

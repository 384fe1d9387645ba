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

// To log in, an account proves to the KDC that it has its key.

// login returns the account's ticket-granting ticket, with which it asks for other tickets. It gets a new one before the
// old one expires.
func (a *Account) login(ctx context.Context) (ticket, error) {
	a.mu.Lock()
	last := a.tgt
	a.mu.Unlock()
	now := time.Now()
	if last.valid(now) && !last.due(now) {
		return last, nil
	}
	t, err := a.requestTGT(ctx)
	if err != nil {
		if last.valid(now) && !Refused(err) { // the renewal has failed, but no KDC has refused it
			return last, nil
		}
		return ticket{}, fmt.Errorf("log in at the KDC as %s: %w", a.name, err)
	}
	a.mu.Lock()
	a.tgt = t
	a.mu.Unlock()
	a.logger.Debug("Kerberos login", "principal", a.name.String(), "expires", t.until)
	return t, nil
}

// requestTGT proves to the KDC that the account has its key, and returns the first ticket.
func (a *Account) requestTGT(ctx context.Context) (ticket, error) {
	if err := a.keys.refresh(); err != nil {
		return ticket{}, err
	}
	known := a.keys.encryptions()
	request, err := messages.NewASReqForTGT(a.name.Realm, a.settings(known), a.name.wire(nametype.KRB_NT_PRINCIPAL))
	if err != nil {
		return ticket{}, err
	}
	// The first request has no proof. A KDC that wants one ("preauthentication") refuses it, and says which types of keys it takes.
	response, err := a.send(ctx, a.name.Realm, &request)
	if refusal, ok := errors.AsType[messages.KRBError](err); ok && refusal.ErrorCode == errorcode.KDC_ERR_PREAUTH_REQUIRED {
		response, err = a.preauthenticate(ctx, &request, preauthEncryption(refusal, known))
	}
	if err != nil {
		return ticket{}, explain(err, a.name, a.name)
	}
	var rep messages.ASRep
	if err := rep.Unmarshal(response); err != nil {
		return ticket{}, fmt.Errorf("the KDC's response: %w", err)
	}
	plain, err := a.keys.decrypt(rep.EncPart, keyusage.AS_REP_ENCPART)
	if err != nil {
		return ticket{}, fmt.Errorf("the keytab does not have the current key of %s: %w", a.name, err)
	}
	return a.ticketOf(rep.Ticket, plain, request.ReqBody.Nonce)
}

// preauthEncryption chooses the encryption type for preauthentication. The KDC's refusal can list the types that it accepts. The
// result is the first of these that the keytab has too, or else known[0]. known lists the types in the keytab.
func preauthEncryption(refusal messages.KRBError, known []int32) int32 {
	encryption := known[0]
	var hints types.PADataSequence
	if err := hints.Unmarshal(refusal.EData); err != nil {
		return encryption
	}
	for _, hint := range hints {
		if hint.PADataType != patype.PA_ETYPE_INFO2 {
			continue
		}
		info, err := hint.GetETypeInfo2()
		if err != nil {
			continue
		}
		if i := slices.IndexFunc(info, func(e types.ETypeInfo2Entry) bool { return slices.Contains(known, e.EType) }); i >= 0 {
			encryption = info[i].EType
		}
	}
	return encryption
}

// maxPreauthKeys is how many keys are tried. A KDC can lock an account after a few wrong ones.
const maxPreauthKeys = 3

// preauthenticate sends a request with the proof that the account has its key. The newest key in the
// keytab need not be the current one, so it tries others if the KDC refuses it.
func (a *Account) preauthenticate(ctx context.Context, request *messages.ASReq, encryption int32) (response []byte, err error) {
	candidates := a.keys.candidates(encryption, 0)
	if len(candidates) == 0 { // although the caller has just seen a key of this type
		return nil, errors.New("the keytab has changed meanwhile")
	}
	for _, k := range candidates[:min(len(candidates), maxPreauthKeys)] {
		var proof types.PAData
		if proof, err = encryptedTime(k); err != nil {
			return nil, err
		}
		request.PAData = types.PADataSequence{proof}
		response, err = a.send(ctx, a.name.Realm, request)
		if err == nil {
			a.keys.prefer(k)
			break
		}
		refusal, refused := errors.AsType[messages.KRBError](err)
		wrongKey := refused && refusal.ErrorCode == errorcode.KDC_ERR_PREAUTH_FAILED
		if !wrongKey {
			break // another key would not help
		}
	}
	return response, err
}

// encryptedTime returns the proof for preauthentication: the present time, encrypted with a key.
func encryptedTime(k types.EncryptionKey) (types.PAData, error) {
	now, err := types.GetPAEncTSEncAsnMarshalled()
	if err != nil {
		return types.PAData{}, err
	}
	const noKeyVersion = 0
	encrypted, err := crypto.GetEncryptedData(now, k, keyusage.AS_REQ_PA_ENC_TIMESTAMP, noKeyVersion)
	if err != nil {
		return types.PAData{}, err
	}
	value, err := encrypted.Marshal()
	return types.PAData{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: value}, err
}

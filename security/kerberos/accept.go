package kerberos

import (
	"crypto/rand"
	"encoding/asn1"
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// This file checks the first token of a Kerberos client, the AP-REQ. It has the ticket, which only this service can decrypt and which
// contains a session key. It also has an authenticator, which is encrypted with that key, and so proves that the ticket is the
// client's own. If the client wants to authenticate the server too, the server responds with an AP-REP.

// accepted is the result of checking an AP-REQ. Its wrapping signs and verifies the later messages.
type accepted struct {
	client   principal
	response []byte // the AP-REP; nil if the client does not want one
	wrapping
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{sasl.ErrInvalidCredentials}, args...)...)
}

func (a *Account) accept(token []byte, now time.Time) (*accepted, error) {
	message, err := unframe(token, tokenAPReq)
	if err != nil {
		return nil, refuse("%w", err)
	}
	var request messages.APReq
	if err := request.Unmarshal(message); err != nil {
		return nil, refuse("malformed ticket: %w", err)
	}
	part, err := a.openTicket(request.Ticket, now)
	if err != nil {
		return nil, err
	}
	proof, err := a.openAuthenticator(request.EncryptedAuthenticator, part)
	if err != nil {
		return nil, err
	}
	client, err := nameFrom(part.CName, part.CRealm)
	if err != nil {
		return nil, err
	}
	made := proof.CTime.Add(time.Duration(proof.Cusec) * time.Microsecond)
	if skew := now.Sub(made); skew.Abs() > a.conf.clockSkew {
		return nil, refuse("the clock of the client %s differs by %v", client, skew.Round(time.Second))
	}
	flags, err := contextFlags(proof.Cksum)
	if err != nil {
		return nil, err
	}
	// An authenticator is valid from clockSkew before its time to clockSkew after it, so it must be remembered for twice that.
	// A replay gets ErrTryAgain, because the client's next attempt has a new authenticator and may succeed.
	isNew := a.replays.isNew(request.EncryptedAuthenticator.Cipher, made, now, 2*a.conf.clockSkew)
	if !isNew {
		return nil, fmt.Errorf("%w: the authenticator of %s is a replay", sasl.ErrTryAgain, client)
	}
	sequence := uint64(uint32(proof.SeqNumber)) // it has 32 bits without a sign, even if the client has encoded it as negative
	result := &accepted{client: client, wrapping: wrapping{key: part.Key, acceptor: true, sequence: sequence}}
	if len(proof.SubKey.KeyValue) > 0 { // the client has chosen another key than the session key for the later messages
		result.key = proof.SubKey
	}
	if err := a.conf.acceptedEncryptions.check(result.key); err != nil { // krb5.conf must permit its type
		return nil, refuse("%w", err)
	}
	if flags&gssapi.ContextFlagMutual != 0 {
		err = result.respond(part.Key, proof)
	}
	return result, err
}

// openTicket decrypts a ticket for this account, checks its times, and returns its decrypted part. As in Java, the ticket's service
// name does not matter, as long as one of the account's keys decrypts it.
func (a *Account) openTicket(t messages.Ticket, now time.Time) (part messages.EncTicketPart, err error) {
	if err := a.keys.refresh(); err != nil {
		a.logger.Warn("the keytab cannot be read again; the keys that are known are used", "err", err)
	}
	secret, err := a.keys.decrypt(t.EncPart, keyusage.KDC_REP_TICKET)
	if err != nil {
		return part, refuse("the ticket for %s is not for %s, or the keytab is out of date: %w", serviceOf(t), a.name, err)
	}
	if err := part.Unmarshal(secret); err != nil {
		return part, refuse("malformed ticket: %w", err)
	}
	begin := part.StartTime
	if begin.IsZero() {
		begin = part.AuthTime
	}
	const invalid = 7 // a flag: the ticket is postdated, and the KDC has not validated it
	switch {
	case begin.Sub(now) > a.conf.clockSkew || part.Flags.At(invalid) != 0:
		return part, fmt.Errorf("%w: the ticket is not valid yet", sasl.ErrTryAgain)
	case now.Sub(part.EndTime) > a.conf.clockSkew:
		return part, refuse("the ticket has expired at %v", part.EndTime)
	}
	return part, nil
}

// openAuthenticator decrypts an authenticator with the session key in a ticket, and checks that both name the same client.
func (a *Account) openAuthenticator(encrypted types.EncryptedData, part messages.EncTicketPart) (proof types.Authenticator, err error) {
	secret, err := a.conf.acceptedEncryptions.decrypt(encrypted, part.Key, keyusage.AP_REQ_AUTHENTICATOR)
	if err != nil {
		return proof, refuse("the client does not have the key of its ticket: %w", err)
	}
	if err := proof.Unmarshal(secret); err != nil {
		return proof, refuse("malformed authenticator: %w", err)
	}
	if !proof.CName.Equal(part.CName) || proof.CRealm != part.CRealm {
		return proof, refuse("the ticket belongs to another client")
	}
	return proof, nil
}

// serviceOf returns the service that a ticket names, for errors. It shortens and quotes the name, because a client can put any
// text there.
func serviceOf(t messages.Ticket) string {
	const most = 100
	return strconv.Quote(text.Truncate(t.SName.PrincipalNameString(), most))
}

// contextFlags returns the flags of GSS-API, which are in a checksum field (RFC 4121, section 4.1.1).
func contextFlags(c types.Checksum) (int, error) {
	// The field has 4 bytes with the size of a hash of the channel bindings, then that hash, then 4 bytes of flags.
	const hashSize = 16
	const flagsAt = 4 + hashSize
	if c.CksumType != chksumtype.GSSAPI || len(c.Checksum) < flagsAt+4 || binary.LittleEndian.Uint32(c.Checksum) != hashSize {
		return 0, refuse("the authenticator does not have the flags of GSS-API")
	}
	return int(binary.LittleEndian.Uint32(c.Checksum[flagsAt:])), nil
}

// respond sets r.response to the AP-REP, which proves to the client that this account has the service's key. It includes a new
// key for the messages that follow. With 3DES and RC4 it includes none, because their message format has no flag for such a key.
func (r *accepted) respond(session types.EncryptionKey, proof types.Authenticator) error {
	var first [4]byte
	_, _ = rand.Read(first[:])                                  // never fails
	r.sequence = uint64(binary.BigEndian.Uint32(first[:]) >> 2) // below 2^30, because some clients read it as signed
	part := encAPRepPart{Time: proof.CTime.UTC(), Microseconds: proof.Cusec, Sequence: int64(r.sequence)}
	if !isOld(r.key) {
		var err error
		if r.key, err = newKey(session); err != nil {
			return err
		}
		part.Subkey = r.key
		r.acceptorSubkey = true
	}
	secret, err := asn1.MarshalWithParams(part, "application,explicit,tag:27") // the tag of EncAPRepPart in RFC 4120
	if err != nil {
		return err
	}
	encrypted, err := crypto.GetEncryptedData(secret, session, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return err
	}
	rep := apRep{Version: iana.PVNO, Type: msgtype.KRB_AP_REP, Encrypted: encrypted}
	message, err := asn1.MarshalWithParams(rep, "application,explicit,tag:15") // the tag of AP-REP
	if err != nil {
		return err
	}
	r.response, err = frame(tokenAPRep, message)
	return err
}

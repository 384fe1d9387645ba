package kerberos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// An account first logs in (login.go), and then asks the KDC for a ticket for each service (service_ticket.go). This file has what both
// exchanges need.

// ticket is a ticket with the session key that the KDC has made for it.
type ticket struct {
	messages.Ticket
	key         types.EncryptionKey
	from, until time.Time
}

func (t ticket) valid(now time.Time) bool { return now.Before(t.until) }

// due reports whether it is time for a new ticket: after four fifths of its life, as in Kafka.
func (t ticket) due(now time.Time) bool { return now.After(t.from.Add(t.until.Sub(t.from) * 4 / 5)) }

func (a *Account) send(ctx context.Context, realm string, request interface{ Marshal() ([]byte, error) }) ([]byte, error) {
	message, err := request.Marshal()
	if err != nil {
		return nil, err
	}
	return a.kdcs.send(ctx, realm, message)
}

func (a *Account) settings(accepted encryptions) *config.Config {
	c := config.New()
	c.LibDefaults.DefaultTktEnctypeIDs = accepted
	c.LibDefaults.DefaultTGSEnctypeIDs = accepted
	c.LibDefaults.TicketLifetime = a.conf.lifetime
	c.LibDefaults.Canonicalize = false
	return c
}

// ticketOf combines an issued ticket with its key and times. It reads them from plain, the decrypted part of the KDC's response.
// That part must repeat the request's nonce, and name the same service as the ticket.
func (a *Account) ticketOf(issued messages.Ticket, plain []byte, nonce int) (ticket, error) {
	var part messages.EncKDCRepPart
	if err := part.Unmarshal(plain); err != nil {
		return ticket{}, fmt.Errorf("the KDC's response: %w", err)
	}
	if part.Nonce != nonce || !part.SName.Equal(issued.SName) {
		return ticket{}, errors.New("the KDC's response does not belong to the request")
	}
	t := ticket{Ticket: issued, key: part.Key, from: part.StartTime, until: part.EndTime}
	if t.from.IsZero() { // the start time is optional
		t.from = part.AuthTime
	}
	return t, a.conf.acceptedEncryptions.check(t.key)
}

// Refused reports whether an error, such as that of NewClient, is a KDC's refusal. Another attempt would be refused too.
func Refused(err error) bool { return errors.As(err, new(messages.KRBError)) }

// explain adds advice to the usual refusals of a KDC.
func explain(err error, client, service principal) error {
	var refusal messages.KRBError
	if !errors.As(err, &refusal) {
		return err
	}
	switch refusal.ErrorCode {
	case errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN:
		return fmt.Errorf("the KDC does not know %s: %w", client, err)
	case errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN:
		if service.First == ticketGranting {
			return fmt.Errorf("the KDC of the realm %s knows no way to the realm %s: "+
				"krb5.conf can name the realms between them in [capaths]: %w",
				service.Realm, service.Host, err)
		}
		return fmt.Errorf("the KDC does not know %s; the host name in the address must be the one in the principal: %w", service, err)
	case errorcode.KDC_ERR_PREAUTH_FAILED:
		return fmt.Errorf("the keytab does not have the current key of %s: %w", client, err)
	case errorcode.KRB_AP_ERR_SKEW:
		return fmt.Errorf("the clocks of this machine and of the KDC differ too much: %w", err)
	}
	return err
}

package kerberos

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/messages"
)

const (
	kdcTimeout  = 5 * time.Second // for one KDC
	maxResponse = 4 << 20         // bytes of a KDC's response; tickets with many groups are large
)

// kdcs sends requests to the KDCs of a realm. It is safe for concurrent use.
type kdcs struct {
	conf *conf
	dial func(ctx context.Context, address string) (net.Conn, error)
	// current is the index of the KDC to try next. It advances when a KDC does not respond, so that later requests
	// begin with a KDC that works.
	current atomic.Int32
}

// send returns the response of the first KDC that responds. It returns a messages.KRBError if the KDC
// refuses.
func (k *kdcs) send(ctx context.Context, realm string, request []byte) ([]byte, error) {
	addresses, err := k.addresses(ctx, realm)
	if err != nil {
		return nil, err
	}
	var failures []string
	first := int(k.current.Load()) // other requests may change current meanwhile
	for attempt := range len(addresses) {
		index := (first + attempt) % len(addresses)
		address := addresses[index]
		limit := kdcTimeout
		if deadline, ok := ctx.Deadline(); ok { // the remaining attempts get equal shares of the remaining time
			attemptsLeft := len(addresses) - attempt
			limit = min(limit, time.Until(deadline)/time.Duration(attemptsLeft))
		}
		response, err := k.sendTo(ctx, address, limit, request)
		if err == nil {
			var refusal messages.KRBError
			if refusal.Unmarshal(response) == nil {
				return nil, refusal
			}
			return response, nil
		}
		k.current.Store(int32((index + 1) % len(addresses)))
		if ctx.Err() != nil {
			return nil, fmt.Errorf("no response from the KDC %s: %w", address, context.Cause(ctx))
		}
		failures = append(failures, fmt.Sprintf("%s: %v", address, err))
	}
	return nil, fmt.Errorf("no KDC of the realm %s responds: %s", realm, strings.Join(failures, "; "))
}

// addresses returns the KDCs in krb5.conf, or those in DNS.
func (k *kdcs) addresses(ctx context.Context, realm string) ([]string, error) {
	if known := k.conf.kdcs[realm]; len(known) > 0 {
		return known, nil
	}
	missing := fmt.Errorf("krb5.conf names no KDC of the realm %s", realm)
	if !k.conf.lookUpKDCs {
		return nil, missing
	}
	_, records, err := net.DefaultResolver.LookupSRV(ctx, "kerberos", "tcp", realm)
	if err != nil {
		return nil, fmt.Errorf("%w, and DNS does not either: %w", missing, err)
	}
	var found []string
	for _, r := range records {
		found = append(found, net.JoinHostPort(strings.TrimSuffix(r.Target, "."), strconv.Itoa(int(r.Port))))
	}
	return found, nil
}

// sendTo sends a request over TCP. A length precedes each message.
func (k *kdcs) sendTo(ctx context.Context, address string, limit time.Duration, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := k.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// When ctx ends, a deadline in the past interrupts the write or read that is under way.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(size[:])
	if length == 0 || length > maxResponse {
		return nil, fmt.Errorf("a response of %d bytes", length)
	}
	var response bytes.Buffer // grows with the bytes that arrive, so a false length allocates nothing
	if _, err := io.CopyN(&response, conn, int64(length)); err != nil {
		return nil, errors.Join(errors.New("the response is not complete"), err)
	}
	return response.Bytes(), nil
}

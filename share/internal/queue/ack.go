package queue

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// Ack acknowledges a range of offsets. Types has either one type for all offsets, or one type for each offset.
type Ack struct {
	Range
	Types []byte
}

// The types of acknowledgements. The numbers are those of the protocol.
const (
	Gap     = 0 // the offset has no record
	Accept  = 1 // the record is done
	Release = 2 // the record may be delivered again
	Reject  = 3 // the record must not be delivered again
	Renew   = 4 // the acquisition lock begins again
)

// CheckAcks checks the form of the acknowledgements for one partition. renew says whether the request may renew locks.
// Errors wrap kerr.InvalidRecordState or kerr.InvalidRequest.
func CheckAcks(acks []Ack, renew bool) error {
	previous := int64(-1) // the last offset of the previous acknowledgement
	for _, a := range acks {
		hasValidTypes := len(a.Types) == 1 || int64(len(a.Types)) == a.Len()
		switch {
		case a.First < 0 || a.First > a.Last:
			return apierror.New(kerr.InvalidRequest, "The offsets %d to %d are no range.", a.First, a.Last)
		case a.First == previous: // Kafka has this error code here, because it finds the offset already acknowledged
			return apierror.New(kerr.InvalidRecordState, "The request acknowledges offset %d twice.", a.First)
		case a.First < previous:
			return apierror.New(kerr.InvalidRequest, "The acknowledgements overlap or are out of order at offset %d.", a.First)
		case !hasValidTypes:
			return apierror.New(kerr.InvalidRequest,
				"The offsets %d to %d have %d acknowledge types. Send one, or one for each offset.", a.First, a.Last, len(a.Types))
		}
		for _, t := range a.Types {
			if t == Renew && !renew {
				return apierror.New(kerr.InvalidRequest, "A request that renews locks needs version 2 and IsRenewAck.")
			}
			if t > Renew {
				return apierror.New(kerr.InvalidRequest, "The acknowledge type %d is unknown.", int8(t))
			}
		}
		previous = a.Last
	}
	return nil
}

// typeRun returns the type of an offset, and the last of the consecutive offsets that have the same type.
func (a *Ack) typeRun(offset int64) (ackType byte, last int64) {
	if len(a.Types) == 1 {
		return a.Types[0], a.Last
	}
	ackType = a.Types[offset-a.First]
	last = offset
	for last < a.Last && a.Types[last+1-a.First] == ackType {
		last++
	}
	return ackType, last
}

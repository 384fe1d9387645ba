package member

import (
	"slices"
)

// This file tells a member's state machine which records the member has got.
//
// In a cluster with one broker, a delivery can be exclusive by chance, without a claim: a member holds just one record, and that
// record is in its last allowed delivery. Such a record is a "sole record". The caller marks it as exclusive in its
// share-partition. If a marked record loses its lock, the group gives up on it without a further delivery.

// Response describes the records that one attempt has acquired.
type Response[P comparable] struct {
	// Deliveries has the lowest range of acquired records from each share-partition that has given some. It is not empty.
	Deliveries []PartitionDelivery[P]
	// Need is the reason for an exclusive delivery under a claim. It is the zero value for a normal delivery.
	Need Need
	// SoleRecordIn is the share-partition in which this response gives the member a sole record, or the zero value.
	SoleRecordIn P
}

// DeliveryEffects is what the caller must do after RecordResponse, in this order. The zero value of P means nothing to do.
type DeliveryEffects[P comparable] struct {
	// UnmarkSoleRecord is the share-partition in which the member had a sole record before this response. Remove its mark there.
	UnmarkSoleRecord P
	// MarkSoleRecord is the share-partition in which the member has a sole record now. Mark that record as exclusive.
	MarkSoleRecord P
	// ClearAbandoned is set for the member's first response from this broker. The share-partitions of the response no longer need a new
	// member to test an abandoned record (Need.Abandoned). If this member stops without finishing its first record, the need arises again.
	ClearAbandoned bool
}

// RecordResponse records that an attempt has acquired records.
func (m *Machine[F, P]) RecordResponse(r Response[P]) DeliveryEffects[P] {
	effects := DeliveryEffects[P]{UnmarkSoleRecord: m.soleRecordIn, MarkSoleRecord: r.SoleRecordIn}
	m.soleRecordIn = r.SoleRecordIn
	if m.history != servedHere {
		m.history = servedHere
		m.firstResponse = slices.Clone(r.Deliveries)
		m.firstWasExclusive = r.Need.Abandoned
		effects.ClearAbandoned = true
	}
	return effects
}

package state

import "strconv"

// DescribeRecord returns what a record of __share_group_state says, as values for JSON. The described value is nil for a
// tombstone.
func DescribeRecord(key, value []byte) (describedKey, describedValue map[string]any, err error) {
	recordType, k, err := parseKey(key)
	if err != nil {
		return nil, nil, err
	}
	describedKey = map[string]any{"kind": "share-update", "group": k.Group, "topicId": k.TopicID.String(), "partition": k.Partition}
	if recordType == snapshotRecord {
		describedKey["kind"] = "share-snapshot"
	}
	if value == nil {
		return describedKey, nil, nil
	}
	h, batches, err := parseValue(recordType, value)
	if err != nil {
		return nil, nil, err
	}
	ranges := make([]describedBatch, len(batches))
	for i, b := range batches {
		ranges[i] = describedBatch{
			First:      b.First,
			Last:       b.Last,
			State:      stateName(b.State),
			Deliveries: b.Count,
			DueMS:      b.DueMS,
			Cause:      causeName(b.Cause),
		}
	}
	describedValue = map[string]any{
		"snapshotEpoch": h.snapshotEpoch,
		"leaderEpoch":   h.leaderEpoch,
		"startOffset":   h.startOffset,
		"batches":       ranges,
	}
	if recordType == snapshotRecord {
		describedValue["stateEpoch"] = h.stateEpoch
		describedValue["createdMs"] = h.createdMS
		describedValue["writtenMs"] = h.writtenMS
	}
	if h.part != noPart {
		describedValue["part"] = nameOf(h.part, "", "first", "middle", "last")
	}
	return describedKey, describedValue, nil
}

type describedBatch struct {
	First      int64  `json:"first"`
	Last       int64  `json:"last"`
	State      string `json:"state"`
	Deliveries int16  `json:"deliveries"`
	DueMS      int64  `json:"dueMs,omitempty"` // the Unix time at which the back-off before the next delivery ends
	Cause      string `json:"cause,omitempty"` // why the records get dead letters
}

func stateName(s DeliveryState) string {
	return nameOf(s, "available", "acquired", "acknowledged", "archiving", "archived")
}

func causeName(c Cause) string {
	return nameOf(c, "", "rejected", "delivery-limit", "lock-expired", "ttl-expired")
}

// nameOf returns the name of a constant. names lists the names of the values 0, 1, 2 and so on. Any other value is returned
// as a number.
func nameOf[N ~int8](n N, names ...string) string {
	if n < 0 || int(n) >= len(names) {
		return strconv.Itoa(int(n))
	}
	return names[n]
}

// KeyOfRecord returns the share-partition in the key of a record of __share_group_state.
func KeyOfRecord(key []byte) (Key, error) {
	_, k, err := parseKey(key)
	return k, err
}

package state

// KeyOfRecord returns the share-partition in the key of a record of __share_group_state.
func KeyOfRecord(key []byte) (Key, error) {
	_, k, err := parseKey(key)
	return k, err
}

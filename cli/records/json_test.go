package records

import "testing"

func TestTimestampAsANumber(t *testing.T) {
	for _, field := range []string{"timestamp", "ts"} {
		if r, err := parseJSONRecord([]byte(`{"value":"v","` + field + `":1767225600123}`)); err != nil || r.Timestamp.UnixMilli() != 1767225600123 {
			t.Errorf("%s gives %v, %v", field, r, err)
		}
		for _, bad := range []string{"1.5", "-2", "true", "99999999999999999"} {
			if _, err := parseJSONRecord([]byte(`{"value":"v","` + field + `":` + bad + `}`)); err == nil {
				t.Errorf("%s takes %s", field, bad)
			}
		}
	}
	if _, err := parseJSONRecord([]byte(`{"value":"v","timestamp":1767225600}`)); err == nil {
		t.Error("timestamp takes seconds")
	}
}

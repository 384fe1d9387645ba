package admin

import "testing"

func TestParseValue(t *testing.T) {
	const refused = "refused"
	for _, c := range [][3]string{
		{"retention.ms", "7d", "604800000"}, {"retention.ms", " -1", "-1"}, {"retention.ms", "1m", "60000"}, {"retention.ms", "", ""},
		{"retention.ms", "1.5", refused}, {"retention.ms", "1us", refused}, {"retention.ms", "-1d", refused}, {"retention.ms", "1GB", refused},
		{"retention.bytes", "10GiB", "10737418240"}, {"retention.bytes", "1.1 gb", "1100000000"}, {"retention.bytes", "2T", "2000000000000"},
		{"retention.bytes", "9223372036854775807", "9223372036854775807"}, {"retention.bytes", "9223372036854775808", refused},
		{"retention.bytes", "9999999TiB", refused}, {"retention.bytes", "-1GB", refused}, {"retention.bytes", "1.5", refused},
		{"retention.bytes", "GiB", refused}, {"retention.bytes", "1ib", refused}, {"retention.bytes", "NaN", refused},
		{"retention.bytes", "1,5GB", refused}, {"retention.ms", "1,5h", refused},
		{"leader.replication.throttled.rate", "50MB/s", "50000000"}, {"gracchus.retry.backoff.ms", "1s, 5", "1000,5"},
		{"log.retention.ms", "${env:AGE}", "${env:AGE}"}, {"plugin.ms", "7d", "7d"}, {"gracchus.relay.route.a.ms", "1s", "1s"},
	} {
		got, err := ParseValue(c[0], c[1])
		if err != nil {
			got = refused
		}
		if got != c[2] {
			t.Errorf("%s=%s gives %q and %v, want %q", c[0], c[1], got, err, c[2])
		}
	}
}

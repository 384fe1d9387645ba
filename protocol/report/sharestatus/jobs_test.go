package sharestatus

import (
	"reflect"
	"testing"
)

func TestJobsQuery(t *testing.T) {
	for _, q := range []JobsQuery{{Topic: "a.b"}, {Topic: "t", Partition: 3, From: 1 << 40, Limit: MaxJobs, Keys: true, States: JobStates}} {
		if got, ok := ParseJobsQuery(q.Name()); !ok || !reflect.DeepEqual(got, q) {
			t.Errorf("%s: got %+v, %t", q.Name(), got, ok)
		}
	}
	for _, rest := range []string{"", "t:0:0:1", "t:-1:0:1:true", "t:0:-1:1:true", "t:0:0:1001:true", "t:0:0:1:yes", "t:0:0:1:true:done", "t:0:0:1:true:dead:dead:dead:dead:dead:dead"} {
		if got, ok := ParseJobsQuery(JobsPrefix + rest); ok {
			t.Errorf("%q is accepted as %+v", rest, got)
		}
	}
}

package groupconfig

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestSettingsForJobs(t *testing.T) {
	b := DefaultBroker()
	on := map[string]string{Prefetch: " 07 ", Order: "key", Lock: "session", TopicPriority: "urgent, normal", MessageTTL: "2592000000", Paused: "TRUE"}
	want := Default().Queue
	want.Prefetch, want.TopicPriority = 7, []string{"urgent", "normal"}
	want.OrderByKey, want.SessionLock = true, true
	want.MessageTTL, want.Paused = 30*24*time.Hour, true
	if got := b.Settings(on).Queue; !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if got := JobSettings(on); len(got) != len(on) || !slices.IsSorted(got) {
		t.Errorf("the settings that are on: %q", got)
	}
	if got := b.Settings(map[string]string{Prefetch: "auto"}).Queue.Prefetch; got != PrefetchAuto {
		t.Errorf("auto is %d", got)
	}
	off := map[string]string{Prefetch: "none", Order: "none", Lock: "timed", TopicPriority: "", MessageTTL: "0", Paused: "false"}
	if err := b.CheckChange(on, off); err != nil || !reflect.DeepEqual(b.Settings(off), Default()) || JobSettings(off) != nil {
		t.Errorf("turned off: %+v, %q, %v", b.Settings(off), JobSettings(off), err)
	}
}

func TestWrongValuesForJobsNameTheAllowedOnes(t *testing.T) {
	for _, c := range []struct {
		name, want string
		values     []string
	}{
		{Prefetch, "auto, none, or a number of records from 1 to 1000000", []string{"0", "-1", "1000001", "99999999999", "Auto", "1.5"}},
		{Order, "none, key", []string{"", "KEY", "partition"}},
		{Lock, "timed, session", []string{"", "30000"}},
		{TopicPriority, "a list of topics", []string{"a,,b", "a b", ","}},
		{TopicPriority, "the topic a twice", []string{"a,b, a"}},
		{MessageTTL, "0 for no limit, or a number of milliseconds from 1 to 315360000000", []string{"", "-1", "1h", "315360000001", "9223372036854775807"}},
		{Paused, "true or false", []string{"", "yes"}},
		{DeliveryLimit, "which is 25 on this broker. No broker allows more", []string{"26"}},
		{LockDuration, "which is 3600000 on this broker. No broker allows more", []string{"3600001"}},
	} {
		for _, value := range c.values {
			err := DefaultBroker().CheckChange(nil, map[string]string{c.name: value})
			if !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), c.want) || TurnsOff(c.name, value) {
				t.Errorf("%s=%s: got %v, want %q", c.name, value, err, c.want)
			}
		}
	}
}

package listener

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
)

func TestConnectionLimits(t *testing.T) {
	names := map[string][]netip.Addr{
		"both": {netip.MustParseAddr("fd00::1"), netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")},
		"six":  {netip.MustParseAddr("fd00::2")},
	}
	find := func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if names[host] == nil {
			return nil, errors.New("no such host")
		}
		return names[host], nil
	}
	got, err := connectionLimits(t.Context(), config.Network{
		MaxPerIPOverrides: map[string]int32{"both": 1, "six": 2, "FD00:0::3": 3, "[fd00::4]": 4, "10.0.0.5": 0, "::ffff:10.0.0.6": 6},
		MaxPerListener:    map[string]int32{"A": 0}, MaxConnections: 9,
	}, find)
	want := server.Limits{
		MaxPerIPOverrides: map[string]int{"10.0.0.1": 1, "fd00::2": 2, "fd00::3": 3, "fd00::4": 4, "10.0.0.5": 0, "10.0.0.6": 6},
		MaxPerListener:    map[string]int{"A": 0}, MaxConnections: 9, MaxPerIP: -1,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if _, err := connectionLimits(t.Context(), config.Network{MaxPerIPOverrides: map[string]int32{"nobody": 1}}, find); err == nil {
		t.Error("a host without an address was accepted in the limits")
	}
}

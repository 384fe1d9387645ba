package report

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const topic = kmsg.ConfigResourceTypeTopic

// echo is a broker whose report on a resource is the resource's name. A few names get other responses.
func echo(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	for _, q := range req.(*kmsg.DescribeConfigsRequest).Resources {
		r := kmsg.DescribeConfigsResponseResource{ResourceName: q.ResourceName}
		r.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: "other", Value: kmsg.StringPtr("-1")}}
		switch {
		case q.ResourceName == "absent" || q.ResourceType != topic:
			continue
		case q.ResourceName == "denied":
			r.ErrorCode = kerr.TopicAuthorizationFailed.Code
		case q.ResourceName == "null":
			r.Configs = append(r.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: q.ConfigNames[0]})
		case q.ResourceName != "kafka":
			r.Configs = append(r.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: q.ConfigNames[0], Value: &q.ResourceName})
		}
		resp.Resources = append(resp.Resources, r)
	}
	return resp, nil
}

func TestAsk(t *testing.T) {
	got := Ask[int](t.Context(), echo, topic, "report", "7", "absent", "denied", "null", "kafka", "garbage")
	if got["7"] != (Result[int]{Report: 7}) {
		t.Errorf("got %+v, want the report 7", got["7"])
	}
	for resource, want := range map[string]error{"absent": ErrNotDescribed, "denied": kerr.TopicAuthorizationFailed, "null": ErrMissing, "kafka": ErrMissing} {
		if got[resource].Err != want {
			t.Errorf("%s: %v, want %v", resource, got[resource].Err, want)
		}
	}
	if !errors.Is(got["absent"].Err, ErrMissing) {
		t.Error("a missing resource does not count as a missing report")
	}
	if _, ok := errors.AsType[*json.SyntaxError](got["garbage"].Err); !ok {
		t.Errorf("garbage: %v, want a syntax error", got["garbage"].Err)
	}
}

func TestAskKeepsTheReportsBeforeAnError(t *testing.T) {
	var resources []string
	for i := range 2500 {
		resources = append(resources, strconv.Itoa(i))
	}
	var sizes []int
	got := Ask[int](t.Context(), func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		sizes = append(sizes, len(req.(*kmsg.DescribeConfigsRequest).Resources))
		if len(sizes) == 2 {
			return nil, io.EOF
		}
		return echo(ctx, req)
	}, topic, "report", resources...)
	if !slices.Equal(sizes, []int{1000, 1000}) {
		t.Errorf("the requests named %v resources, want 1000 twice", sizes)
	}
	if got["999"].Report != 999 || got["1000"].Err != io.EOF || got["2499"].Err != io.EOF {
		t.Errorf("got %+v, %+v and %+v, want a report and twice EOF", got["999"], got["1000"], got["2499"])
	}
}

// No broker responds before all have their requests.
func TestAskBrokersAtTheSameTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked sync.WaitGroup
		asked.Add(2)
		to := func(broker int32) Send {
			return func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
				asked.Done()
				asked.Wait()
				if broker == 2 {
					return nil, io.EOF
				}
				return echo(ctx, req)
			}
		}
		got := AskBrokers[int](t.Context(), to, topic, "report", map[int32][]string{1: {"5", "6"}, 2: {"5"}})
		if got[1]["5"].Report != 5 || got[1]["6"].Report != 6 || got[2]["5"].Err != io.EOF || len(got[2]) != 1 {
			t.Errorf("got %+v", got)
		}
	})
}

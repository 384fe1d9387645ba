package kubernetes

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
)

// health is what a broker says about itself. A broker that does not respond is neither idle nor safe to stop.
type health struct {
	idle   bool // it certainly serves no clients
	safe   bool
	reason string // why it is not safe to stop
}

// healthClient uses no proxy. The broker needs up to 10 seconds for /safe-to-stop.
var healthClient = http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func askBroker(ctx context.Context, pod kubeapi.Pod) health {
	if pod.Status.PodIP == "" {
		return health{reason: "the pod has no address"}
	}
	return askHealth(ctx, "http://"+net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(podconfig.HTTPPort)))
}

func askHealth(ctx context.Context, url string) health {
	status, _, err := get(ctx, url+"/readyz")
	if errors.Is(err, syscall.ECONNREFUSED) || status == http.StatusServiceUnavailable {
		return health{idle: true, reason: "the broker serves no clients"}
	}
	var lines []string
	if err == nil {
		status, lines, err = get(ctx, url+"/safe-to-stop")
	}
	if err != nil {
		return health{reason: "the broker does not respond: " + err.Error()}
	}
	const shownLines = 6 // the reason, and five partitions
	return health{safe: status == http.StatusOK, reason: strings.Join(lines[:min(len(lines), shownLines)], "; ")}
}

func get(ctx context.Context, url string) (status int, lines []string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, nil, err
	}
	resp, err := healthClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	return resp.StatusCode, strings.Split(strings.TrimSpace(string(body)), "\n"), err
}

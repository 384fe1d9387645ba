package doctor

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config"
)

// examineOpenFiles compares the open files of the running broker with its limit. If the broker does not report them, it checks
// the limit of this process instead, which a newly started broker would inherit.
func (m *hostReport) examineOpenFiles(ctx context.Context, b *config.Broker) {
	used, most, err := openFiles(ctx, b.Web)
	if err != nil {
		var limit syscall.Rlimit
		if limitErr := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); limitErr != nil {
			m.skip("open files", errors.Join(err, limitErr))
			return
		}
		used = -1                           // unknown
		most = int64(min(limit.Cur, 1<<62)) // the value for "unlimited" may not fit into an int64
	}
	ifNoProblem := fmt.Sprintf("The broker may open %d files.", most)
	// The running broker may report the same problem itself. Doctor then shows it only once.
	m.addPossibleDuplicates(diagnose.OpenFiles(used, most), ifNoProblem)
}

// openFiles asks a running broker how many files it has open, and how many it may open. It reads that from the broker's
// Prometheus metrics, which are served at the address in web.
func openFiles(ctx context.Context, web config.Web) (used, most int64, err error) {
	if web.Off {
		return 0, 0, errors.New("metrics.listener is off")
	}
	host := web.Host
	if (config.Listener{Host: host}).Everywhere() {
		host = "localhost"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, strconv.Itoa(web.Port))+"/metrics", nil)
	if err != nil {
		return 0, 0, err
	}
	httpClient := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := httpClient.Do(req)
	if err != nil {
		return 0, 0, err
	}
	defer resp.Body.Close()
	values := map[string]int64{"process_open_fds": 0, "process_max_fds": 0}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if _, wanted := values[name]; wanted {
			number, err := strconv.ParseFloat(value, 64)
			if err != nil {
				return 0, 0, err
			}
			values[name] = int64(number)
		}
	}
	if values["process_max_fds"] == 0 {
		return 0, 0, errors.New("the metrics do not say it")
	}
	return values["process_open_fds"], values["process_max_fds"], nil
}

package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// examineReadiness asks the broker on this machine whether it serves clients. To clients, a fenced broker looks like one
// that does not run. If there is no response, the other checks report that.
func (r *Report) examineReadiness(ctx context.Context, local http.RoundTripper) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://broker/readyz", nil)
	if err != nil {
		return
	}
	req.Header.Set("Accept", "application/json")
	resp, err := (&http.Client{Transport: local}).Do(req)
	if err != nil {
		return
	}
	defer resp.Body.Close()
	var status struct{ State, Reason string }
	if resp.StatusCode == http.StatusServiceUnavailable && json.NewDecoder(resp.Body).Decode(&status) == nil {
		r.Problems = append(r.Problems, diagnose.NotReady(cmp.Or(status.Reason, "it is "+status.State)))
	}
}

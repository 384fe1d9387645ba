package mirrorstatus

// Probe is the result of a trial connection to all brokers of a source.
type Probe struct {
	Error     string   `json:"error,omitempty"`
	ClusterID string   `json:"clusterId"`
	Topics    []string `json:"topics"`            // all topics that the mirror's user may see
	Related   []string `json:"related,omitempty"` // those of Topics that exist in this cluster too, with the same topic id
	Servers   []string `json:"servers,omitempty"` // the addresses of the source's brokers
}

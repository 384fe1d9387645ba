package protocol

// A probe is an ApiVersions request with which a broker checks that another one runs. Request and response carry
// their content in a tagged field. Any other receiver ignores the field, and sends its usual response.
const (
	ProbeClientID = "__gracchus_probe"
	ProbeVersion  = 3
	ProbeTag      = 10000
)

package client

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// DefaultTimeout is the default of --timeout.
const DefaultTimeout = 30 * time.Second

// attempts is how many brokers a client can try within its timeout.
const attempts = 3

// lateServerTimeout limits the first response of a bootstrap server that another one has overtaken.
const lateServerTimeout = 2 * time.Second

// explanationTimeout is how long a question about the cause of an error may delay that error.
const explanationTimeout = 3 * time.Second

// attemptTimeout limits the first response of a connection. It also limits the later ones, unless a command sets
// [RequestTimeout]. So a producer or a consumer has time to find the successor of a frozen leader.
func (c *Config) attemptTimeout() time.Duration {
	return max(c.Timeout/attempts, min(c.Timeout/2, lateServerTimeout))
}

// RequestTimeout returns the option that lets each request take so long, beyond the wait that the request itself names.
func RequestTimeout(timeout time.Duration) kgo.Opt {
	const least, most = time.Second, 15 * time.Minute // kgo refuses more
	return kgo.RequestTimeoutOverhead(min(max(timeout, least), most))
}

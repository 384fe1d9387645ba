package dynconfig

import (
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const maxLoggedValues = 50

// changeLog logs changed configurations at a bounded rate. Each type of entity has its own limit, so
// that a thousand new users do not hide a changed topic. One goroutine owns it.
type changeLog struct {
	logger   *slog.Logger
	settings *config.Settings
	limits   map[zkmeta.EntityType]*loglimit.Limit
}

func newChangeLog(logger *slog.Logger, settings *config.Settings) *changeLog {
	return &changeLog{logger: logger, settings: settings, limits: map[zkmeta.EntityType]*loglimit.Limit{}}
}

// log logs all values of an entity, such as a topic or a user. It is called after the broker has applied them. It hides the
// values that may be secrets.
func (l *changeLog) log(e zkmeta.ConfigEntry) {
	kind := e.Entity.Kind()
	limit := l.limits[kind]
	if limit == nil {
		limit = new(loglimit.Limit)
		l.limits[kind] = limit
	}
	if !limit.Allow() {
		return
	}
	public := l.publicNames(kind)
	var values []string
	for _, name := range slices.Sorted(maps.Keys(e.Values)) {
		if len(values) == maxLoggedValues {
			values = append(values, "…")
			break
		}
		value := "[hidden]"
		if public(name) {
			value = loglimit.Shorten(e.Values[name])
		}
		values = append(values, loglimit.Shorten(name)+"="+value)
	}
	attributes := []any{"entity", loglimit.Shorten(e.Entity.String()), "values", strings.Join(values, " ")}
	if n := limit.Suppressed(); n > 0 {
		attributes = append(attributes, "not_logged_before", n)
	}
	l.logger.Info("a configuration has changed", attributes...)
}

func (l *changeLog) publicNames(kind zkmeta.EntityType) func(name string) bool {
	switch kind {
	case zkmeta.TopicEntities:
		return config.IsTopicConfig
	case zkmeta.BrokerEntities:
		described := l.settings.DescribeBroker()
		return func(name string) bool {
			return slices.ContainsFunc(described, func(e config.Entry) bool { return e.Name == name && !e.Sensitive })
		}
	}
	// Of users, client ids and addresses, only the quotas are public. A user's configuration also has its SCRAM credentials.
	return func(name string) bool {
		isThis := func(p quota.Property) bool { return p.Name == name }
		return name == quota.ConnectionRate.Name || slices.ContainsFunc(quota.Properties[:], isThis)
	}
}

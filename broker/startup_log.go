package broker

import (
	"log/slog"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/release"
)

// logReport logs what is wrong or surprising in the configuration.
func logReport(logger *slog.Logger, r config.Report) {
	if len(r.Unknown) > 0 {
		logger.Warn("unknown properties are ignored", "names", strings.Join(r.Unknown, " "))
	}
	if len(r.Ignored) > 0 {
		logger.Warn("these properties have no effect yet", "names", strings.Join(r.Ignored, " "))
	}
	for _, n := range r.Notes {
		logger.Info(n)
	}
	for _, w := range r.Warnings {
		logger.Warn(w)
	}
}

// logAssumed logs the properties that have another default than in Kafka. For a broker that no other can join, these defaults are no
// surprise, so the line has the level debug.
func logAssumed(logger *slog.Logger, r config.Report, isAlone bool) {
	if len(r.Assumed) == 0 {
		return
	}
	log := logger.Info
	if isAlone {
		log = logger.Debug
	}
	log("these properties are not set; their defaults differ from Kafka's to suit a small cluster or gracchus.remote.url",
		"properties", strings.Join(r.Assumed, " "))
}

func (p *parts) logReady(took time.Duration) {
	p.listeners.LogAddresses()
	var listeners []string
	open, _ := p.listeners.Current()
	for _, l := range open {
		listeners = append(listeners, l.Name+"://"+l.Addr().String())
	}
	attributes := []any{"broker", p.id, "cluster", p.clusterID, "listeners", strings.Join(listeners, ",")}
	if console := p.web.URL(); console != "" {
		attributes = append(attributes, "console", console)
	}
	attributes = append(attributes, "took", took.Round(time.Millisecond), "version", release.Version())
	if commit := release.Commit(); commit != "" {
		attributes = append(attributes, "commit", commit)
	}
	p.logger.Info("ready", attributes...)
}

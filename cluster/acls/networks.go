package acls

import (
	"context"
	"log/slog"

	"github.com/gracchus-mq/gracchus/internal/text"
)

const maxLoggedACLs = 20

// logNetworks logs the ACLs whose host is a whole network. Kafka 3.9 stores such ACLs without any effect, so the
// operator may not expect that they apply.
func (s *Store) logNetworks() {
	report := s.Snapshot().ReportNetworks()
	s.logACLs(slog.LevelInfo, "ACLs allow access from whole networks", report.Allows)
	s.logACLs(slog.LevelInfo, "ACLs deny access from whole networks", report.Denies)
	s.logACLs(slog.LevelWarn, "ACLs have a malformed network, and match no client; replace them", report.Malformed)
}

func (s *Store) logACLs(level slog.Level, message string, acls []string) {
	if len(acls) > 0 {
		s.log.Log(context.Background(), level, message, "count", len(acls), "acls", text.List(acls, maxLoggedACLs))
	}
}

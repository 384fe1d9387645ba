package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// authorizer has what the broker needs to enforce ACLs.
type authorizer struct {
	acls    *acls.Store
	session *session.Client // only if the ACLs are in a ZooKeeper of their own
}

// openAudit opens the audit log, which every broker has.
func (p *parts) openAudit(context.Context) (err error) {
	cfg := p.cfg.Authorizer
	p.audit, err = audit.Open(audit.Config{
		File:     cfg.AuditFile,
		MaxBytes: cfg.AuditMaxBytes,
		// Without an authorizer and console actions, the file gets only changes, which can go to the log instead.
		IsFileOptional: !cfg.Enabled && !p.cfg.Web.ConsoleActions,
		Allowed:        cfg.AuditAllowed,
		BrokerLog:      p.levels.Logger(authorizerLogger),
		ChangeLog:      p.levels.Fixed(),
		// If an operator sets a level for this logger at run time, that level decides which decisions are audited.
		Level: func() (slog.Level, bool) { return p.levels.Own(authorizerLogger) },
	})
	return err
}

// startAuthorizer reads all ACLs, so that they apply to the first request.
func (p *parts) startAuthorizer(ctx context.Context) error {
	cfg := p.cfg.Authorizer
	if !cfg.Enabled {
		return nil
	}
	a := &authorizer{}
	var err error
	zk := p.zk
	if cfg.ZooKeeper != nil {
		settings, err := zookeeper.SessionConfig(p.env, *cfg.ZooKeeper, nil) // nil: it is not the embedded ZooKeeper
		if err == nil {
			a.session, err = session.New(settings)
		}
		if err != nil {
			return fmt.Errorf("authorizer.zookeeper.url: %w", err)
		}
		zk = zkmeta.New(a.session)
	}
	a.acls = acls.New(zk.ACLs, acl.Policy{SuperUsers: cfg.SuperUsers, AllowUnlisted: cfg.AllowUnlisted}, p.logger)
	// The store of ACLs must learn when its ZooKeeper session changes.
	if a.session == nil {
		p.zkConnection.OnSession(a.acls.OnSession)
	} else {
		a.session.OnSession(a.acls.OnSession)
		err = a.session.Start(ctx)
	}
	if err == nil {
		err = a.acls.Start(ctx)
	}
	if err != nil {
		return errors.Join(err, a.Stop(context.WithoutCancel(ctx)))
	}
	p.authorizer = a
	return nil
}

// checkExposure starts a check that warns if ZooKeeper lets everybody change users and ACLs.
func (p *parts) checkExposure(context.Context) error {
	p.exposure = zookeeper.StartExposureCheck(p.env, p.cfg)
	return nil
}

// Stop stops following the ACLs.
func (a *authorizer) Stop(ctx context.Context) error {
	err := a.acls.Stop(ctx)
	if a.session != nil {
		err = errors.Join(err, a.session.Stop(ctx))
	}
	return err
}

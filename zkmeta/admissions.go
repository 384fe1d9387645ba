package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// AdmissionsPath is the znode of the Admissions.
const AdmissionsPath = "/gracchus_admissions"

// Admissions has the last registration of each broker, also of those that are gone. A controller stores it before it sends the broker
// any role. So a later controller knows whether a broker has been back since it left, and thus whether its replicas may have newer
// records.
type Admissions struct {
	ControllerEpoch int32 // of the controller that wrote the znode
	// Since is the controller epoch from which on every controller has updated the znode. Kafka's controllers do not update it.
	Since        int32
	BrokerEpochs map[int32]int64 // by broker id; a broker epoch identifies one registration
}

// Last identifies a broker's last registration. For a broker that has had none since a.Since, it is a negative number.
func (a Admissions) Last(broker int32) int64 {
	if epoch, found := a.BrokerEpochs[broker]; found {
		return epoch
	}
	return -int64(a.Since)
}

// Admissions returns the admissions with which a new controller begins. They are empty unless its predecessor has written them.
func (c *Cluster) Admissions(ctx context.Context, controllerEpoch int32) (Admissions, error) {
	r, err := c.doOne(ctx, session.Get(AdmissionsPath, nil))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return Admissions{}, fmt.Errorf("read %s: %w", AdmissionsPath, err)
	}
	stored, err := decode(AdmissionsPath, r.Data, readAdmissions)
	if err != nil || stored.ControllerEpoch != controllerEpoch-1 {
		stored = Admissions{Since: controllerEpoch, BrokerEpochs: map[int32]int64{}}
	}
	stored.ControllerEpoch = controllerEpoch
	return stored, nil
}

func readAdmissions(r reader) (a Admissions) {
	r.version(1, 1)
	a.ControllerEpoch = field[int32](r, "controller_epoch")
	a.Since = field[int32](r, "since")
	a.BrokerEpochs = field[map[int32]int64](r, "brokers")
	return a
}

// SetAdmissions stores the admissions.
func (f *Fenced) SetAdmissions(ctx context.Context, a Admissions) error {
	data, err := encodeJSON(map[string]any{"version": 1, "controller_epoch": a.ControllerEpoch, "since": a.Since, "brokers": a.BrokerEpochs})
	if err != nil {
		return err
	}
	r, err := f.writeOne(ctx, session.Set(AdmissionsPath, data, session.AnyVersion))
	if errors.Is(err, session.ErrNoNode) {
		r, err = f.writeOne(ctx, session.Create(AdmissionsPath, data, session.Persistent))
	}
	firstAttemptSucceeded := r.Resent && errors.Is(err, session.ErrNodeExists)
	if err != nil && !firstAttemptSucceeded {
		return fmt.Errorf("write %s: %w", AdmissionsPath, err)
	}
	return nil
}

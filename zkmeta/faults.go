package zkmeta

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/fault"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// FaultsPath has the faults that tests have ordered: failures that brokers simulate on purpose. Only brokers that allow faults use it,
// and backups leave it out.
const FaultsPath = "/gracchus_faults"

// FaultList is the content of FaultsPath.
type FaultList struct {
	Faults []fault.Fault // the oldest first

	exists  bool
	version int32
}

type faultListJSON struct {
	Version int           `json:"version"`
	Faults  []fault.Fault `json:"faults"`
}

// Faults reads and writes the list of faults.
type Faults struct{ tree }

// Read returns the list, including every earlier write of any broker. A list that is missing or unreadable is empty, so that the next
// write replaces it. The watch w, which may be nil, fires at the next change.
func (z *Faults) Read(ctx context.Context, w *session.Watch) (FaultList, error) {
	if _, err := z.doOne(ctx, session.Sync("/")); err != nil {
		return FaultList{}, fmt.Errorf("read %s: %w", FaultsPath, err)
	}
	r, exists, err := z.getOrWatch(ctx, FaultsPath, w)
	if err != nil {
		return FaultList{}, fmt.Errorf("read %s: %w", FaultsPath, err)
	}
	list := FaultList{exists: exists, version: r.Stat.Version}
	var content faultListJSON
	if json.Unmarshal(r.Data, &content) == nil && content.Version == 1 {
		list.Faults = content.Faults
	}
	return list, nil
}

// Update reads the list, calls change, and writes the list if change has modified it. It begins again if another writer was faster. It
// returns the resulting faults. After an error, the write may or may not have happened.
func (z *Faults) Update(ctx context.Context, w *session.Watch, change func(*FaultList) (changed bool)) ([]fault.Fault, error) {
	for {
		list, err := z.Read(ctx, w)
		if err != nil {
			return nil, err
		}
		if changed := change(&list); !changed {
			return list.Faults, nil
		}
		written, err := z.write(ctx, list)
		if err != nil {
			return nil, err
		}
		if written {
			return list.Faults, nil
		}
	}
}

// write replaces a list that Read has returned. It returns false if the list has changed since.
func (z *Faults) write(ctx context.Context, list FaultList) (written bool, err error) {
	data, err := json.Marshal(faultListJSON{Version: 1, Faults: list.Faults})
	if err != nil {
		return false, err
	}
	var r session.Result
	if list.exists {
		r, err = z.doOne(ctx, session.Set(FaultsPath, data, list.version))
	} else {
		err = z.createRecursive(ctx, FaultsPath, data)
	}
	hasChanged := errors.Is(err, session.ErrBadVersion) || errors.Is(err, session.ErrNodeExists) || errors.Is(err, session.ErrNoNode)
	if hasChanged && !r.Resent { // an operation that was sent twice may have met its own change
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("write %s: %w", FaultsPath, err)
	}
	return true, nil
}

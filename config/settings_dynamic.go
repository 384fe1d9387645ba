package config

import (
	"errors"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// This file replaces one of the dynamic layers. A stored layers value never changes, so the change is made in a copy.

// SetClusterDefaults replaces the cluster-wide dynamic layer (/config/brokers/<default>).
//
// It returns the refused properties with the reasons. These keep their former value in this layer, and the other properties
// apply. If the properties contradict each other, nothing changes, and the reason is under the name "".
func (s *Settings) SetClusterDefaults(properties map[string]string) map[string]error {
	const forOneBroker = false
	return s.replace(properties, forOneBroker)
}

// SetBrokerOverrides replaces this broker's dynamic layer (/config/brokers/<id>). It works like
// SetClusterDefaults. The passwords in properties must be encrypted, as they are in ZooKeeper. The result also lists the frozen
// properties whose new values have to wait.
func (s *Settings) SetBrokerOverrides(properties map[string]string) map[string]error {
	const forOneBroker = true
	return s.replace(properties, forOneBroker)
}

func (s *Settings) replace(properties map[string]string, forOneBroker bool) map[string]error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, refused, err := s.withLayer(properties, forOneBroker)
	if err != nil {
		refused[""] = err
		return refused
	}
	s.layers.Store(next)
	return refused
}

// withLayer returns a copy of the layers in which one dynamic layer is replaced, and the errors of single properties. forOneBroker
// chooses the layer of this broker instead of the cluster-wide one. The last result says that the other properties contradict
// each other.
func (s *Settings) withLayer(properties map[string]string, forOneBroker bool) (*layers, map[string]error, error) {
	old := s.layers.Load()
	layer, propertyErrs := s.newLayer(old, properties, forOneBroker)
	next := *old
	if forOneBroker {
		next.broker = layer
	} else {
		next.cluster = layer
	}
	merged := next.merged()
	old.restoreFrozen(merged) // frozen properties keep the values that are in effect
	current, err := build(merged, next.java)
	if err != nil {
		return nil, propertyErrs, err
	}
	if next.id != nil {
		current.ID = *next.id
	}
	current.Throttles = next.throttles()
	current.Mirrors = mirrorconfig.ClusterSettings(next.cluster)
	next.current = current
	next.effective = merged
	next.values, _ = brokerTable.parseAll(merged) // cannot fail, because build has parsed the same properties
	return &next, propertyErrs, nil
}

// newLayer checks each property of a dynamic layer by itself, and returns the layer to store. A property with an error keeps its
// former value there, unless it only waits for its listener to be opened again.
func (s *Settings) newLayer(old *layers, properties map[string]string, forOneBroker bool) (map[string]string, map[string]error) {
	decrypted, propertyErrs := s.decrypt(properties)
	// So far, the errors are those of passwords that cannot be decrypted. If this layer does not allow such a property at all, report
	// that instead, because it is more useful to the user. The value is unknown, so checkDynamic gets an empty one.
	for name := range propertyErrs {
		if notAllowed, ok := errors.AsType[*dynamicError](old.checkDynamic(name, "", forOneBroker)); ok {
			propertyErrs[name] = notAllowed
		}
	}

	// Take the new values that pass the checks.
	layer := map[string]string{}
	for name, value := range decrypted {
		err := old.checkDynamic(name, value, forOneBroker)
		if err == nil {
			err = old.current.checkOneSupported(name, value, old.values)
		}
		if err != nil {
			propertyErrs[name] = err
		}
		if err == nil || waitsForListener(err) {
			layer[name] = value
		}
	}

	// Keep the old values of the refused properties.
	oldLayer := old.cluster
	if forOneBroker {
		oldLayer = old.broker
	}
	for name := range propertyErrs {
		_, hasNewValue := layer[name]
		oldValue, hadValue := oldLayer[name]
		if !hasNewValue && hadValue {
			layer[name] = oldValue
		}
	}
	return layer, propertyErrs
}

// waitsForListener reports whether err only means that a property has no effect until its listener
// is opened again.
func waitsForListener(err error) bool {
	dynamicErr, ok := errors.AsType[*dynamicError](err)
	return ok && dynamicErr.reason == frozenByListener
}

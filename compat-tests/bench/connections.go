package main

import (
	"errors"
	"fmt"
	"time"
)

const (
	grownPerConnection = "kB/connection"
	grown              = "grown MB"
)

const connectionsCell = "idle connections"

// connectionsScenario measures the cost of connections that are idle after the client's first
// request. Each round starts a new broker, because memory grows only once.
func connectionsScenario(b *bench) error {
	var turns []turn
	for _, subject := range b.brokers {
		turns = append(turns, turn{subject, func() (Values, error) {
			broker := b.start(subject)
			values, err := connectionsOnce(b, broker.Addr, broker.Pid())
			if err != nil {
				return nil, err
			}
			broker.StopCleanly(b)
			if isJVM(subject) {
				delete(values, cpuPerMinute) // it is not warm
			}
			return values, nil
		}})
	}
	turns = append(turns, turn{theFloor, func() (Values, error) {
		f, addr, err := startCrowdFloor(b, 0, false)
		if err != nil {
			return nil, err
		}
		defer f.stop()
		values, err := connectionsOnce(b, addr, f.pid())
		delete(values, cpuPerMinute) // only that of Go's monitor, which never sleeps in the floor
		return values, err
	}})
	b.progress.at(0, 1, connectionsCell)
	return b.measure(connectionsCell, newProcess, b.scale.long, turns)
}

func connectionsOnce(b *bench, addr string, pid int) (values Values, err error) {
	open := make([]*wire, 0, b.scale.connections)
	defer func() {
		for _, w := range open {
			err = errors.Join(err, w.close())
		}
	}()
	another := func() error {
		w, err := dial(addr)
		if err == nil {
			open = append(open, w)
		}
		return err
	}
	for range 20 { // a broker allocates some things for its first connections only
		if err := another(); err != nil {
			return nil, err
		}
	}
	time.Sleep(b.scale.idle / 2)
	before, err := memoryOf(pid)
	if err != nil {
		return nil, err
	}
	for range b.scale.connections - len(open) {
		if err := another(); err != nil {
			return nil, fmt.Errorf("connection %d: %w", len(open)+1, err)
		}
	}
	values, err = idleFor(b.scale.idle, pid)
	if err != nil {
		return nil, err
	}
	after, err := memoryOf(pid)
	if err != nil {
		return nil, err
	}
	more := float64(after.resident - before.resident)
	values[grown], values[grownPerConnection] = more/1e6, more/1e3/float64(b.scale.connections)
	values[resident], values[peak] = float64(after.resident)/1e6, float64(after.peak)/1e6
	return values, nil
}

package storage

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Scrubber reads all logs again and again, so that damage is found while other replicas still have the records. Each log directory
// has its own goroutine. Any goroutine may call the exported methods. They do not access a disk.
//
// scrub_directory.go decides what to read when, scrub_walk.go goes through the logs, scrub_jobs.go has the progress, and
// scrub_file.go stores it.
type Scrubber struct {
	dirs     []*directoryScrubber
	settings func() config.Scrub
	opened   time.Time
	running  sync.WaitGroup
}

const (
	// A check is overdue if none was complete for this many periods (config.Scrub.Period).
	overduePeriods = 2
	// overdueGrace is the time after the broker's start in which no check is overdue, because a stopped broker could not check.
	overdueGrace = time.Hour
	// scrubStopPatience is how long a stop waits for the scrubber. A read of a disk that hangs may never return.
	scrubStopPatience = time.Second
)

var errScrubberOff = errors.New("the scrubber is off: gracchus.log.scrub.max.bytes.per.second is 0")

func isOn(settings config.Scrub) bool { return settings.MaxBytesPerSecond > 0 }

func (s *Scrubber) init(dirs Directories, cfg *Config) {
	s.settings = cfg.Scrub
	s.opened = time.Now()
	for _, d := range dirs {
		s.dirs = append(s.dirs, &directoryScrubber{
			dir:       d,
			settings:  cfg.Scrub,
			producers: cfg.Producers,
			wake:      make(chan struct{}, 1),
		})
	}
}

func (s *Scrubber) start(ctx context.Context) {
	for _, one := range s.dirs {
		if one.dir.online() {
			s.running.Go(func() { one.run(ctx) })
			one.dir.running.Go(func() { one.dir.scrubFile.run(ctx) })
		}
	}
}

// wait waits briefly for the goroutines, after the end of their context. One that is left only reads.
func (s *Scrubber) wait() {
	ctx, cancel := context.WithTimeout(context.Background(), scrubStopPatience)
	defer cancel()
	_ = async.WaitGroup(ctx, &s.running) // the stop goes on anyway
}

// ApplySettings must be called when the result of Config.Scrub may have changed.
func (s *Scrubber) ApplySettings() {
	for _, one := range s.dirs {
		async.Signal(one.wake)
	}
}

// Request starts a check of all logs of a topic, at the highest rate. A running check of that topic begins anew.
func (s *Scrubber) Request(topic string) error {
	if !isOn(s.settings()) {
		return errScrubberOff
	}
	for _, one := range s.dirs {
		d := one.dir
		scrub := d.newScrub(topic)
		if scrub.Partitions == 0 || !d.online() {
			d.scrubJobs.forgetRequest(topic)
			continue
		}
		if err := d.scrubJobs.request(scrub); err != nil {
			return err
		}
		d.scrubFile.saveSoon()
		async.Signal(one.wake)
	}
	return nil
}

// Requests returns the running and the recent checks of topics, with one entry for each directory that has logs of the topic.
func (s *Scrubber) Requests() (all []replicastatus.Scrub) {
	for _, one := range s.dirs {
		obstacle := one.dir.err()
		if obstacle == nil && !isOn(s.settings()) {
			obstacle = errScrubberOff
		}
		for _, scrub := range one.dir.scrubJobs.requests() {
			scrub.Directory = one.dir.path
			if scrub.Runs() && obstacle != nil {
				scrub.Error = obstacle.Error()
				scrub.Blocked = true
			}
			all = append(all, scrub)
		}
	}
	return all
}

// Directories describes all log directories in the order of log.dirs.
func (s *Scrubber) Directories() (all []replicastatus.Directory) {
	settings := s.settings()
	for _, one := range s.dirs {
		d := one.dir
		pass, checked, uncheckedSince := d.scrubJobs.passes()
		canCheck := d.online() && isOn(settings) && time.Since(s.opened) >= overdueGrace
		isLate := !uncheckedSince.IsZero() && time.Since(uncheckedSince)/overduePeriods > settings.Period
		all = append(all, replicastatus.Directory{
			Path:      d.path,
			Failed:    !d.online(),
			Off:       !isOn(settings),
			Checked:   checked,
			Overdue:   canCheck && isLate,
			Pass:      pass,
			Incidents: len(d.damageHistory.snapshot().Incidents),
		})
	}
	return all
}

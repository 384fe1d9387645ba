package runner

import (
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

// A JVM compiles a method only after it has run thousands of times. Some loads would take hours for that. So a scenario may
// first heat the JVM with many small requests of the same kinds. That shortens the warm-up and does not replace it.

// HeatJVM repeats some work for the scale's time, if the subject is a running JVM.
func HeatJVM(b *Bench, subject string, work func(Cluster) error) error {
	if !results.IsJVM(subject) || b.Running[subject] == nil {
		return nil
	}
	b.Progress.Say("heating " + subject)
	for more := During(b.Scale.JVMHeat * time.Duration(len(b.Running[subject]))); more(); {
		if err := work(b.Running[subject]); err != nil {
			return fmt.Errorf("heat %s: %w", subject, err)
		}
	}
	return nil
}

package diagnose

import "fmt"

// RefusedSecret is a changed Kubernetes Secret that a pod of the Helm chart could not apply.
type RefusedSecret struct {
	Pod    string
	Value  string // the name of the chart's setting that refers to the Secret
	Reason string
}

func (s RefusedSecret) problem() Problem {
	return Problem{
		Level: Failure,
		Check: CheckRefusedSecret,
		What:  fmt.Sprintf("Pod %s has not applied the changed Secret of %s: %s.", s.Pod, s.Value, s.Reason),
		Do:    "Correct the Secret before the pod restarts, because it may not start with it. The pod's log has the details.",
	}
}

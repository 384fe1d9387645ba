package async

import "golang.org/x/sync/errgroup"

// ForEach calls do for 0 to n−1, at most limit at a time, and waits for all calls. limit must be above 0.
func ForEach(n, limit int, do func(i int)) {
	if limit == 1 {
		for i := range n {
			do(i)
		}
		return
	}
	var calls errgroup.Group
	calls.SetLimit(limit)
	for i := range n {
		calls.Go(func() error {
			do(i)
			return nil
		})
	}
	_ = calls.Wait() // no call returns an error
}

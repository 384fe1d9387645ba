package diagnose

import "strconv"

// advice is the kind of a problem's Do, if another problem can make that wrong. It is not in JSON: the problems that
// brokers report about themselves have none.
type advice struct {
	step   step
	broker int32
}

// step is what an advice asks for.
type step int

const (
	otherStep    step = iota
	startBroker       // start the broker
	startOrMove       // start it, or move its partitions away
	checkNetwork      // look for the fault on the way to it, or on its machine
)

// startsBroker reports whether the advice assumes that the broker's process has ended.
func (a advice) startsBroker() bool { return a.step == startBroker || a.step == startOrMove }

// replaceAdvice gives a problem the advice of its true cause. No later correction replaces that.
func (p *Problem) replaceAdvice(do string) {
	p.Do = do
	p.advice = advice{}
}

// advice returns an advice about the broker of the list. It is empty for several brokers.
func (b brokerList) advice(s step) advice {
	id, err := strconv.ParseInt(string(b), 10, 32)
	if err != nil {
		return advice{}
	}
	return advice{s, int32(id)}
}

package diagnose

import (
	"fmt"
	"strconv"
)

// advice classifies the text in Problem.Do, so that it can be replaced when another problem shows that it is wrong. For
// example, "start broker 3" is wrong if broker 3 runs, but the other brokers cannot reach it.
//
// The advice of a Problem is not part of its JSON. So it is empty in the problems that a broker has sent about itself.
type advice struct {
	step   step
	broker int32
}

type step int

const (
	otherStep step = iota // any other action
	startBroker
	startOrMove  // start the broker, or move its partitions away
	checkNetwork // look for the fault in the network, or on the broker's host
)

// startsBroker reports whether the advice assumes that the broker's process has ended.
func (a advice) startsBroker() bool { return a.step == startBroker || a.step == startOrMove }

// adviceIfLost names the ways to go on without a broker. A decommission is refused if too few brokers would remain.
func adviceIfLost(broker int32) string {
	return fmt.Sprintf("If it is lost, start a broker with its id and empty log directories; "+
		"or run gracchus cluster decommission %d --execute if the other brokers are enough for all replicas.", broker)
}

// replaceAdvice sets Problem.Do to a text that fits the problem's true cause. It clears the classification, so that no later
// correction replaces the text again.
func (p *Problem) replaceAdvice(do string) {
	p.Do = do
	p.advice = advice{}
}

// advice returns the advice to take a step for the only broker of the list. It is empty if the list has several brokers.
func (b brokerList) advice(s step) advice {
	id, err := strconv.ParseInt(string(b), 10, 32) // the list is a text such as "2, 3", so only a single id parses
	if err != nil {
		return advice{}
	}
	return advice{s, int32(id)}
}

package outages

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"
)

// ClientCommand is the argument that makes this program a client of an outage.
const ClientCommand = "outage-client"

// clientTask is the work of a client's process, which runs until it is killed. The Java and Python programs do the
// same work. For each completed step, the process writes the line "OPERATION LANE BEGIN" to file descriptor 3.
type clientTask struct {
	brokers                  []string // in order of their ids
	topic, transactionTopic  string
	groups, transactionalIDs []string // one for each lane
	jobs, lowered            bool
	slowdown                 int // multiplies the pauses between steps

	steps *os.File
}

// The pauses between the steps of a lane, and before a failed call is repeated.
const (
	probePause       = 50 * time.Millisecond
	producePause     = 100 * time.Millisecond
	commitPause      = 200 * time.Millisecond
	transactionPause = 500 * time.Millisecond
	errorPause       = 100 * time.Millisecond
)

func (t clientTask) args() []string {
	return []string{
		strings.Join(t.brokers, ","), t.topic, t.transactionTopic, strings.Join(t.groups, ","), strings.Join(t.transactionalIDs, ","),
		strconv.FormatBool(t.jobs), strconv.FormatBool(t.lowered), strconv.Itoa(t.slowdown),
	}
}

// ClientMain is the main function of a client's process. Its arguments are the client's name and its task.
func ClientMain(args []string) error {
	clients := map[string]func(clientTask){
		ProbeAll: func(t clientTask) { startProbe(t, -1) }, probeOne: func(t clientTask) { startProbe(t, 1) },
		FranzClient: startFranz, saramaClient: startSarama,
	}
	if len(args) != 9 || clients[args[0]] == nil {
		return fmt.Errorf("%q is not a client with a task", args)
	}
	log.SetFlags(log.Lmicroseconds)
	clients[args[0]](clientTask{
		brokers: strings.Split(args[1], ","), topic: args[2], transactionTopic: args[3],
		groups: strings.Split(args[4], ","), transactionalIDs: strings.Split(args[5], ","),
		jobs: args[6] == "true", lowered: args[7] == "true", slowdown: orExit(strconv.Atoi(args[8])), steps: os.NewFile(3, "steps"),
	})
	select {}
}

func (t clientTask) report(operation string, index int32, begin []byte) {
	orExit(fmt.Fprintf(t.steps, "%s %d %s\n", operation, index, begin))
}

// repeat runs a lane. A step lasts until a call succeeds.
func (t clientTask) repeat(operation string, index int32, pause time.Duration, call func(begin []byte) error) {
	for ; ; time.Sleep(pause * time.Duration(t.slowdown)) {
		begin := strconv.AppendInt(nil, time.Now().UnixMicro(), 10)
		for err := call(begin); err != nil; err = call(begin) {
			log.Println(operation, index, err)
			time.Sleep(errorPause)
		}
		t.report(operation, index, begin)
	}
}

// orExit ends a client's process after an error.
func orExit[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

package local

import (
	"bufio"
	"io"
	"os/exec"
	"strings"
	"syscall"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// process is one broker of the local cluster, which runs as a child process of this program.
type process struct {
	cmd      *exec.Cmd
	ready    chan struct{} // closed when it serves clients
	ended    chan struct{} // closed when it has exited
	console  string        // the URL of its console; set before ready is closed
	lastLine string        // the last line of its output; set before ended is closed
}

// startProcess starts a broker. It appends the broker's log to a file, and passes the important events to report.
func startProcess(args []string, logFile string, report func(text string)) (*process, error) {
	log, err := openLog(logFile)
	if err != nil {
		return nil, err
	}
	p := &process{cmd: exec.Command(args[0], args[1:]...), ready: make(chan struct{}), ended: make(chan struct{})}
	// In its own process group, the broker does not get the terminal's Ctrl-C. This program stops the brokers one after the other.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	output, err := p.start()
	if err != nil {
		log.Close()
		return nil, err
	}
	go func() {
		defer close(p.ended)
		defer log.Close()
		lines := bufio.NewReader(output)
		for {
			line, err := lines.ReadString('\n')
			if err != nil {
				break
			}
			log.WriteString(line) // errors are ignored, because a full disk must not stop the reading
			p.handleLine(strings.TrimSpace(line), report)
		}
		if err := p.cmd.Wait(); err == nil {
			report("has stopped")
		} else if async.IsClosed(p.ready) { // a failure during the start is left to the caller, which has lastLine
			report("has ended without a clean shutdown (" + err.Error() + ")")
		}
	}()
	return p, nil
}

func (p *process) start() (io.Reader, error) {
	// The broker stops when its standard input ends. This pipe closes when the parent process ends, even if that is killed.
	if _, err := p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := p.cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	return output, p.cmd.Start()
}

// handleLine looks for important events in a line of the broker's log.
func (p *process) handleLine(line string, report func(text string)) {
	p.lastLine = strings.TrimPrefix(line, "gracchus: ") // a fatal error has this prefix
	// A line of the log looks like this: time=... level=INFO msg=ready ... console=URL ...
	_, event, _ := strings.Cut(line, " ")
	switch {
	case strings.HasPrefix(event, "level=INFO msg=ready ") && !async.IsClosed(p.ready):
		_, console, _ := strings.Cut(event, " console=")
		p.console, _, _ = strings.Cut(console, " ")
		report("is ready")
		close(p.ready)
	case strings.HasPrefix(event, `level=INFO msg="this broker is the controller"`):
		report("is the controller")
	case strings.HasPrefix(event, "level=ERROR "):
		report("says: " + event)
	}
}

// running reports whether the process has not exited yet. A nil p stands for a broker that was not started.
func (p *process) running() bool { return p != nil && !async.IsClosed(p.ended) }

// end sends a signal, and waits for the end of the process.
func (p *process) end(signal syscall.Signal) {
	// An error means that the process has already ended. SIGCONT lets a paused process handle the first signal.
	_ = p.cmd.Process.Signal(signal)
	_ = p.cmd.Process.Signal(syscall.SIGCONT)
	<-p.ended
}

package runner

import (
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
)

// progress shows the current measurement, the share of work that is done, and the remaining
// time. On a terminal it updates one line. Elsewhere it prints a line for each part of a
// scenario.
type progress struct {
	out   io.Writer
	width int // of the terminal; 0 means no terminal
	now   func() time.Time

	begin    time.Time
	ahead    []time.Duration // expected durations of the current scenario and the following ones
	expected time.Duration   // expected duration of the completed scenarios
	scenario string
	Part     int // of parts
	Parts    int
}

func NewProgress(out io.Writer, now func() time.Time) *progress {
	p := &progress{out: out, now: now}
	if file, is := out.(*os.File); is {
		if size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ); err == nil {
			p.width = int(size.Col)
		}
	}
	return p
}

func (p *progress) plan(expected []time.Duration) {
	p.ahead, p.begin = expected, p.now()
}

func (p *progress) enter(scenario string, first bool) {
	if !first {
		p.expected += p.ahead[0]
		p.ahead = p.ahead[1:]
	}
	p.scenario, p.Part, p.Parts = scenario, 0, 1
}

// At begins part i of n of the current scenario. The first part is 0.
func (p *progress) At(i, n int, what string) {
	p.Part, p.Parts = i, n
	if p.width == 0 {
		fmt.Fprintf(p.out, "%s %s\n", p.now().Format(time.TimeOnly), p.line(what))
		return
	}
	p.Say(what)
}

// Say shows the current activity. It prints nothing without a terminal.
func (p *progress) Say(what string) {
	if p.width > 0 {
		fmt.Fprintf(p.out, "\r\x1b[K%s", format.Clip(p.line(what), p.width-1))
	}
}

// Print writes a permanent line.
func (p *progress) Print(line string) {
	if p.width > 0 {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
	fmt.Fprintln(p.out, line)
}

func (p *progress) line(what string) string {
	share, left := p.left()
	return fmt.Sprintf("%3.0f%%, %s left · %s %d/%d · %s", 100*share, format.Minutes(left), p.scenario, p.Part+1, p.Parts, what)
}

// left returns the share of the work that is done, and the remaining time. It assumes that the
// remaining work exceeds its expected duration by the same factor as the completed work.
func (p *progress) left() (share float64, left time.Duration) {
	done := p.expected
	all := done
	for _, d := range p.ahead {
		all += d
	}
	if len(p.ahead) > 0 {
		done += time.Duration(float64(p.ahead[0]) * float64(p.Part) / float64(p.Parts))
	}
	if all == 0 {
		return 1, 0
	}
	share = float64(done) / float64(all)
	pace := 1.0
	if share > 0.05 {
		pace = float64(p.now().Sub(p.begin)) / float64(done)
	}
	return share, time.Duration(float64(all-done) * pace)
}

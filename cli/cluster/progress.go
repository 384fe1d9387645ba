package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// finishMoves shows the progress of the running moves (begun) until they end, and removes the throttle. It then elects the preferred
// leaders of their partitions, and of the partitions whose moves were over before the call (ended).
// Finally, it raises min.insync.replicas where a plan says so. It returns the brokers whose throttle could not be removed.
func finishMoves(ctx context.Context, cmd *cobra.Command, cl moves.Cluster, begun []plan.Move, ended []plan.ID) ([]int32, error) {
	view := newMoveView(cmd.ErrOrStderr(), begun)
	err := cl.Follow(ctx, func(p moves.Progress) { view.show(time.Now(), p) })
	view.screen.Print("") // erases the progress line
	if err != nil {
		if ctx.Err() == nil { // a failure, and not an interruption
			fmt.Fprintln(cmd.ErrOrStderr(), "The moves continue with their throttle. Finish with gracchus cluster resume.")
		}
		return nil, err
	}
	mover := moves.NewMover(cl)
	stillThrottled, err := restoreSettings(ctx, cmd, mover)
	if err != nil {
		return nil, err
	}
	progressCtx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
	defer erase()
	if err := cl.Confirm(progressCtx, begun); err != nil { // waits until all brokers know the new replicas
		return nil, err
	}
	if err := cl.Elect(progressCtx, append(idsOfMoves(begun), ended...)); err != nil {
		return nil, err
	}
	erase() // the progress line must be gone before the next line is printed
	if len(begun) > 0 || len(ended) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "All moves have ended.")
	}
	if err := mover.MinISR.FinishRaises(ctx, raisePrinter(cmd.ErrOrStderr())); err != nil {
		return nil, fmt.Errorf("%w; when that is mended, run gracchus cluster resume", err)
	}
	return stillThrottled, nil
}

// restoreSettings restores a lowered min.insync.replicas and removes the throttle, unless somebody has begun other moves meanwhile.
// It returns the brokers that keep the throttle because they do not run.
func restoreSettings(ctx context.Context, cmd *cobra.Command, mover moves.Mover) ([]int32, error) {
	if err := mover.MinISR.Restore(ctx); err != nil {
		return nil, fmt.Errorf("no move runs, but a throttle or a lowered min.insync.replicas may be left: run gracchus cluster resume: %w", err)
	}
	stillThrottled, otherMovesRun, err := mover.Throttle.RemoveIfIdle(ctx)
	if err != nil {
		return nil, fmt.Errorf("no move runs, but a throttle may be left, which gracchus cluster resume removes: %w", err)
	}
	if otherMovesRun {
		fmt.Fprintln(cmd.ErrOrStderr(), "Another plan has begun. The throttle stays until its moves have ended.")
	}
	if len(stillThrottled) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the throttle's rate stays on %s, because it can change only while a broker runs. "+
			"After its start, run gracchus cluster resume.\n", brokersText(stillThrottled))
	}
	return stillThrottled, nil
}

// moveView shows the progress of moves. On a terminal it updates one line. Otherwise it prints a line at intervals.
type moveView struct {
	screen     *output.Screen
	onTerminal bool
	speed      moves.Speed
	moves      int       // the total number of moves, finished or not
	bytes      int64     // the total bytes of these moves
	waitingFor []int32   // the stopped brokers that the moves waited for at the last update
	noRoom     []int32   // the brokers that were reported as full
	stalled    bool      // the moves were not advancing at the last update
	printed    time.Time // when the last line was printed, without a terminal
}

func newMoveView(out io.Writer, begun []plan.Move) *moveView {
	v := &moveView{screen: output.NewScreen(out, slog.LevelInfo), onTerminal: output.IsTerminal(out), moves: len(begun)}
	for _, m := range begun {
		v.bytes += m.Bytes
	}
	return v
}

// show prints the new obstacles, and then the line of progress. p has the moves that are still running.
func (v *moveView) show(now time.Time, p moves.Progress) {
	if !slices.Equal(v.waitingFor, p.WaitingFor) {
		v.waitingFor = p.WaitingFor
		v.speed = moves.Speed{} // a broker has stopped or returned, so the earlier measurements no longer apply
		if len(p.WaitingFor) > 0 {
			v.screen.Print(waitingText(p.WaitingFor) + "\n")
		}
	}
	if added := lists.Without(p.NoRoom, v.noRoom); len(added) > 0 { // report each broker once, although its free space varies
		v.noRoom = append(v.noRoom, added...)
		v.screen.Print(noRoomText(added) + "\n")
	}
	rate, timeLeft, stalled := v.speed.Add(now, p.BytesLeft)
	allBrokersRun := len(p.WaitingFor) == 0 // otherwise the stopped brokers explain a stall, and the time left is unknown
	if stalled && !v.stalled && allBrokersRun {
		v.screen.Print("The moves have not advanced for a minute. If producers write faster than the throttle allows, " +
			"raise it with gracchus cluster resume --throttle. gracchus doctor finds other causes.\n")
	}
	v.stalled = stalled
	// Raise the totals if they are too low: p can have moves that this command has not begun, and partitions grow while they move.
	var runningBytes int64
	for _, m := range p.Moves {
		runningBytes += m.Bytes
	}
	v.moves = max(v.moves, len(p.Moves))
	v.bytes = max(v.bytes, runningBytes, p.BytesLeft)
	line := fmt.Sprintf("%d of %s moved, %s of %s copied",
		v.moves-len(p.Moves), text.Count(v.moves, "partition"), plan.Size(v.bytes-p.BytesLeft), plan.Size(v.bytes))
	if timeLeft > 0 && allBrokersRun {
		line += fmt.Sprintf(", %s/s, %s left", plan.Size(rate), secondsText(int64(timeLeft.Seconds())))
	}
	if v.onTerminal {
		v.screen.Progress(line)
	} else if now.Sub(v.printed) >= output.ProgressLineInterval {
		v.screen.Print(line + "\n")
		v.printed = now
	}
}

func waitingText(ids []int32) string {
	return fmt.Sprintf("Moves wait for %s, which must run. Start it, or go back with gracchus cluster cancel.", brokersText(ids))
}

func noRoomText(ids []int32) string {
	return fmt.Sprintf("There is no room for the rest of the moves on %s. Free some space there, or go back with gracchus cluster cancel.",
		brokersText(ids))
}

func brokersText(ids []int32) string {
	if len(ids) == 1 {
		return "broker " + plan.List(ids)
	}
	return "the brokers " + plan.List(ids)
}

// secondsText returns a time span such as 45s or 2h10m.
func secondsText(seconds int64) string {
	span := time.Duration(min(seconds, int64(timetext.MaxSpan.Seconds()))) * time.Second // the limit prevents an overflow
	if span < 10*time.Minute {
		return cmp.Or(span, time.Second).String() // never "0s"
	}
	return strings.TrimSuffix(span.Round(time.Minute).String(), "0s") // 2h10m0s becomes 2h10m
}

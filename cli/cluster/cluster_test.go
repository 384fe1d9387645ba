package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

func TestNoAdviceToStopAfterAnError(t *testing.T) {
	for want, s := range map[string]*moves.State{
		"no response":      {Brokers: []*moves.Broker{{Broker: plan.Broker{ID: 4}, Err: errors.New("no response")}}},
		"topic has failed": {Brokers: []*moves.Broker{{Broker: plan.Broker{ID: 4}}}, Incomplete: errors.New("topic has failed")},
	} {
		var cmd cobra.Command
		var said strings.Builder
		cmd.SetErr(&said)
		if err := checkEmptied(&cmd, s, []int32{4}); !strings.Contains(fmt.Sprint(err), want) || said.Len() > 0 {
			t.Errorf("after %q, the command says %q with the error %v", want, &said, err)
		}
	}
}

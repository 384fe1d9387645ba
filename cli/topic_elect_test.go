package cli

import (
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestTopicElect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		expect(t, "created topic orders with 2 partitions and 1 replica\n", "", "topic", "create", "orders", "--partitions", "2")
		expect(t, "0 partitions got another leader\n", "", "topic", "elect")
		expect(t, "0 partitions got another leader\n", "", "topic", "elect", "orders", "--unclean", "--yes")
		refused(t, exit.NotFound, "there is no topic nothing", "topic", "elect", "nothing")
	})
}

package cli

import (
	"testing"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestMistypedSubcommandIsNamedBeforeItsFlags(t *testing.T) {
	refused(t, exit.Usage, "replicate-internal-topic", "cluster", "replicate-internal-topic", "--execute")
	refused(t, exit.Usage, "creat", "topic", "creat", "orders", "--partitions", "3")
	refused(t, exit.Usage, "unknown flag: --execute", "cluster", "--execute")
	refused(t, exit.Usage, "unknown flag: --parts", "topic", "create", "orders", "--parts", "3")
}

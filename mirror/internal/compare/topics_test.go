package compare

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
)

func TestTieredCopies(t *testing.T) {
	m := mirrorconfig.Parse(map[string]string{
		"gracchus.mirror.old.topics": ".*", "gracchus.mirror.old.config.remote.storage.enable": "true", "gracchus.mirror.old.config.local.retention.ms": "50",
	})["old"]
	original := func(policy, retention string) Original {
		return Original{Topic: source.Topic{Leaders: make([]source.Leader, 1)},
			Settings: source.Settings{Values: map[string]string{"cleanup.policy": policy, "retention.ms": retention}}}
	}
	there := map[string]Original{"a": original("delete", "10"), "b": original("delete", "-1"), "c": original("compact", "90")}
	var got []string
	here := map[string]LocalTopic{}
	for _, c := range Topics(m, there, nil).Create {
		got = append(got, c.Settings["remote.storage.enable"]+"/"+c.Settings["local.retention.ms"])
		here[c.Name] = LocalTopic{Epochs: []int32{mirrorconfig.EpochDistance}, Settings: c.Settings}
	}
	if want := []string{"true/10", "true/50", "/50"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	there["a"] = original("compact", "10")
	if p := Topics(m, there, here); len(p.Configure)+len(p.RaiseEpochs) > 0 || len(p.Problems) != 1 || !p.Problems[0].State.NeedsOperator() {
		t.Errorf("%+v", p)
	}
}

func TestNoteRaisesTheRetentionOfACopy(t *testing.T) {
	for _, test := range []struct{ name, source, note, own, want string }{
		{name: "longer", source: "10", note: "20", want: "20"},
		{name: "shorter", source: "10", note: "5", want: "10"},
		{name: "unlimited", source: "10", note: "-1", want: "-1"},
		{name: "unlimited source", source: "-1", note: "20", want: "-1"},
		{name: "unknown source", source: "", note: "20", want: "20"},
		{name: "own retention", source: "10", note: "20", own: "5", want: "5"},
	} {
		t.Run(test.name, func(t *testing.T) {
			stored := map[string]string{"gracchus.mirror.old.topics": ".*", "gracchus.note.mirror.old.retention.bytes": test.note}
			if test.own != "" {
				stored["gracchus.mirror.old.config.retention.bytes"] = test.own
			}
			original := Original{Settings: source.Settings{Values: map[string]string{"retention.bytes": test.source}}}
			plan := Topics(mirrorconfig.Parse(stored)["old"], map[string]Original{"t": original}, nil)
			if got := plan.Create[0].Settings["retention.bytes"]; got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

func TestOnlyTheTopicsOfBrokersStayOut(t *testing.T) {
	m := mirrorconfig.Parse(map[string]string{"gracchus.mirror.old.topics": ".*"})["old"]
	there := map[string]Original{"__connect-offsets": {}, "__consumer_offsets": {Reserved: true}, "__remote_log_metadata": {}, "_vendor": {Reserved: true}}
	plan := Topics(m, there, nil)
	if len(plan.Create) != 1 || plan.Create[0].Name != "__connect-offsets" || len(plan.Problems) != 1 || plan.Problems[0].Topic != "_vendor" {
		t.Errorf("%+v", plan)
	}
}

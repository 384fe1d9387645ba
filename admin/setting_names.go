package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// ReadSettingNames asks brokers for the names of their settings and listeners, which are needed to recognize misspelt settings.
// If a broker refuses, or does not respond soon, it returns the first such error. The result then still has the settings of the
// other brokers.
func ReadSettingNames(ctx context.Context, cl *kgo.Client, brokers []int32) (names diagnose.SettingNames, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	described, errs := AskAll(brokers, func(id int32) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
		return BrokerSettings(ctx, cl.Broker(int(id)), id)
	})
	for _, c := range slices.Concat(described...) {
		v := ConfigValue(c)
		if v.ConfigType != 0 { // an unknown setting has no type
			names.Known = append(names.Known, v.Name)
		}
		if v.Dynamic() { // it was set while the cluster ran, and not in a file
			names.Dynamic = append(names.Dynamic, v.Name)
		}
		if v.Name == "listeners" {
			names.Listeners = append(names.Listeners, listenerNames(v.Text())...)
		}
	}
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		const noMessage = ""
		err = explain.For(errs[i], noMessage, "broker %d", brokers[i])
		names.Listeners = nil // the list would be incomplete, because that broker may have other listeners
	}
	names.Known = lists.Distinct(names.Known)
	names.Dynamic = lists.Distinct(names.Dynamic)
	names.Listeners = lists.Distinct(names.Listeners)
	return names, err
}

// listenerNames returns the names in a value of the setting "listeners", in lower case.
func listenerNames(listeners string) (names []string) {
	for listener := range strings.SplitSeq(listeners, ",") {
		name, _, found := strings.Cut(listener, "://")
		if found {
			names = append(names, strings.ToLower(strings.TrimSpace(name)))
		}
	}
	return names
}

// MisspeltNames warns if a change has stored a broker setting whose name is probably misspelt. The warning is needed because brokers
// store any name without an error. It also finds a misspelt listener, as in listener.name.extrenal.ssl.client.auth.
func (c ConfigChange) MisspeltNames(ctx context.Context, client *kgo.Client) (warnings []string) {
	var doubtful, newListeners []string
	for _, p := range c.Set {
		// Brokers know the name of a rule's setting only once they have read it. The review says if they know no rules at all.
		if diagnose.MayBeMisspelt(p.Name) && !ruleconfig.IsSetting(p.Name) {
			doubtful = append(doubtful, p.Name)
		}
		if p.Name == "listeners" {
			newListeners = listenerNames(p.Value)
		}
	}
	if c.Resource.Type != kmsg.ConfigResourceTypeBroker || len(doubtful) == 0 {
		return nil
	}
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	metadata, err := Brokers(ctx, client)
	if err != nil {
		return nil // go without the warning; gracchus doctor reports such names too
	}
	names, _ := ReadSettingNames(ctx, client, BrokerIDs(metadata)) // if some brokers fail, the names of the others are enough
	// UnknownSettings checks the names in Dynamic. Replace those, because only the names of this change are of interest.
	names.Dynamic = doubtful
	// The brokers may not show the listeners of this change yet. An empty list means that the listeners are unknown, and stays empty.
	if len(names.Listeners) > 0 {
		names.Listeners = append(names.Listeners, newListeners...)
	}
	for _, problem := range diagnose.UnknownSettings(names) {
		warnings = append(warnings, problem.What+" "+problem.Do)
	}
	return warnings
}

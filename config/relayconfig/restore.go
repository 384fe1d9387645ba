package relayconfig

import "maps"

// After a restore from a backup, the settings of a relay topic may be outdated or lost. The broker therefore "holds" the topic:
// it passes nothing on until the operator has confirmed or corrected the settings.

// LogMark is the name of an empty file in the directory of each relay partition that a broker has led. By it, the broker
// recognizes a relay topic whose settings a restore has lost.
const LogMark = "gracchus-relay"

// held is the key that Hold adds. The names of all real relay settings begin with Prefix, so no user can set this key, and
// Parse ignores it.
const held = "held"

// Hold returns a copy of a topic's relay settings, which may be nil, and marks the topic as held. The mark is part of the
// settings so that it ends with the same update that brings the corrected ones. Otherwise the relay could go on with the old.
func Hold(own map[string]string) map[string]string {
	marked := map[string]string{held: "true"}
	maps.Copy(marked, own)
	return marked
}

// IsHeld reports whether relay settings are a result of Hold.
func IsHeld(own map[string]string) bool { return own[held] != "" }

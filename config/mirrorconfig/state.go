package mirrorconfig

// State says what a mirror does with a topic. The state is stored in the topic's setting TopicState. transitions.go has all
// changes between states.
type State string

// The states of a topic. The leaders of its partitions carry them out.
const (
	NoState    State = ""           // no mirror has touched the topic
	Following  State = "following"  // the leaders copy the source
	Stopping   State = "stopping"   // the leaders stop copying; then the topic is promoted
	Promoted   State = "promoted"   // the leaders take writes
	Fenced     State = "fenced"     // the leaders refuse producers, because another cluster takes over from this one
	Discarding State = "discarding" // the leaders truncate their logs at the forks; then the topic follows again

	DrillStarting State = "drill-starting" // the leaders stop copying, for a drill
	Drill         State = "drill"          // the leaders take writes, and keep all records from before the drill
	DrillEnding   State = "drill-ending"   // the leaders truncate the records of the drill; then the topic follows again
)

// StateOf returns the state in the settings of a topic.
func StateOf(settings map[string]string) State { return State(settings[TopicState]) }

// IsOrdinary reports whether the topic works as it would without mirrors.
func (s State) IsOrdinary() bool { return s == NoState || s == Promoted }

// TakesWrites reports whether producers may write to the topic.
func (s State) TakesWrites() bool { return s.IsOrdinary() || s == Drill }

// IsCopy reports whether the topic is a copy of the source's. Only the mirror may then change its partitions, its copied
// settings and its log start offsets. An unknown state, which a later release has written, also counts as a copy.
func (s State) IsCopy() bool { return !s.IsOrdinary() && s != Fenced }

// IsStopping reports whether the leaders are about to stop copying. The controller then lets the topic take writes.
func (s State) IsStopping() bool { return s == Stopping || s == DrillStarting }

// IsDiscarding reports whether the leaders truncate their logs at the offsets in the setting TopicForks.
func (s State) IsDiscarding() bool { return s == Discarding || s == DrillEnding }

// ExpectsSource reports whether the next records of the logs will come from the source.
func (s State) ExpectsSource() bool { return s == Following || s.IsDiscarding() }

// IsSwitched reports whether this cluster takes over from the source, or has done so.
func (s State) IsSwitched() bool { return s == Stopping || s == Promoted }

// InDrill reports whether a drill has begun, and has not ended yet.
func (s State) InDrill() bool { return s == DrillStarting || s == Drill || s == DrillEnding }

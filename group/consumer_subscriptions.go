package group

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// sharedSubscription is what one or more members subscribe to.
type sharedSubscription struct {
	key        string             // the encoded names and pattern; equal subscriptions have equal keys
	topicNames []string           // sorted; immutable
	pattern    *subscribedPattern // nil if there is none
	members    int                // how many members have this subscription
}

// subscribedPattern is a regular expression that members subscribe to.
type subscribedPattern struct {
	text          string
	subscriptions int      // how many subscriptions have this pattern
	resolved      bool     // the field topics is set; an unresolved pattern matches nothing
	topics        []string // sorted; immutable
}

// matched returns the topics that the subscription's pattern matches.
func (s *sharedSubscription) matched() []string {
	if s.pattern == nil {
		return nil
	}
	return s.pattern.topics
}

func (s *sharedSubscription) hasUnresolvedPattern() bool {
	return s.pattern != nil && !s.pattern.resolved
}

func (s *sharedSubscription) includes(topic string) bool {
	_, named := slices.BinarySearch(s.topicNames, topic)
	_, matched := slices.BinarySearch(s.matched(), topic)
	return named || matched
}

// subscriptions are the subscriptions of a consumer group. Members with equal subscriptions share
// one sharedSubscription, so a typical group has only one, however many members it has.
type subscriptions struct {
	byKey      map[string]*sharedSubscription
	patterns   map[string]*subscribedPattern
	topics     map[string]int // for each topic, the subscriptions that name it plus the patterns that match it
	unresolved int            // the number of patterns that are not resolved yet
	// hashStale is set when the map topics gains or loses a key, or a subscribed topic changes in the cluster. The group then
	// computes the hash of its topics again, and clears the flag.
	hashStale bool
	memory    memorySize
}

func newSubscriptions() subscriptions {
	return subscriptions{
		byKey:     map[string]*sharedSubscription{},
		patterns:  map[string]*subscribedPattern{},
		topics:    map[string]int{},
		hashStale: true,
	}
}

func subscriptionKey(p *memberProfile) []byte {
	const flexible = true
	return wire.AppendString(appendNames(nil, p.topicNames), p.pattern, flexible)
}

// namesSize estimates the memory of a list of topics, including its entries in subscriptions.topics. Names and patterns count
// twice, because the key of a subscription has a second copy of them.
func namesSize(names []string) (n memorySize) {
	for _, name := range names {
		n += subscribedTopicBytes + 2*memorySize(len(name))
	}
	return n
}

func subscriptionSize(names []string, pattern string) memorySize {
	return subscriptionBytes + namesSize(names) + 2*memorySize(len(pattern))
}

// growth is how much memory the subscription of a profile adds.
func (s *subscriptions) growth(p *memberProfile) memorySize {
	if s.byKey[string(subscriptionKey(p))] != nil {
		return 0
	}
	return subscriptionSize(p.topicNames, p.pattern)
}

// add adds a member's subscription, and makes the profile use the shared names.
func (s *subscriptions) add(p *memberProfile) *sharedSubscription {
	key := subscriptionKey(p)
	sub := s.byKey[string(key)]
	if sub == nil {
		sub = &sharedSubscription{key: string(key), topicNames: p.topicNames}
		s.byKey[sub.key] = sub
		s.memory += subscriptionSize(p.topicNames, p.pattern)
		s.count(sub.topicNames, 1)
		if p.pattern != "" {
			if s.patterns[p.pattern] == nil {
				s.patterns[p.pattern] = &subscribedPattern{text: p.pattern}
				s.unresolved++
			}
			sub.pattern = s.patterns[p.pattern]
			sub.pattern.subscriptions++
		}
	}
	sub.members++
	p.topicNames = sub.topicNames
	return sub
}

// remove removes a member's subscription. If a resolved pattern has lost its last subscriber, remove returns its text, so
// that the caller can delete the pattern's record from the log. Otherwise it returns "".
func (s *subscriptions) remove(sub *sharedSubscription) (unusedPattern string) {
	sub.members--
	if sub.members > 0 {
		return ""
	}
	delete(s.byKey, sub.key)
	s.count(sub.topicNames, -1)
	patternText := ""
	if p := sub.pattern; p != nil {
		patternText = p.text
		p.subscriptions--
		if p.subscriptions == 0 {
			if p.resolved {
				unusedPattern = p.text
			}
			s.dropPattern(p)
		}
	}
	s.memory -= subscriptionSize(sub.topicNames, patternText)
	if len(s.byKey) == 0 {
		*s = newSubscriptions() // frees the maps, which keep their memory when they become empty
	}
	return unusedPattern
}

// dropPattern forgets a pattern, and the topics that it matches.
func (s *subscriptions) dropPattern(p *subscribedPattern) {
	s.resolve(p, nil) // a resolved pattern without topics adds nothing to s.topics, s.unresolved and s.memory
	delete(s.patterns, p.text)
}

// resolve sets the topics that a pattern matches.
func (s *subscriptions) resolve(p *subscribedPattern, topics []string) {
	if !p.resolved {
		s.unresolved--
	}
	s.count(topics, 1)
	s.count(p.topics, -1)
	s.memory += namesSize(topics) - namesSize(p.topics)
	p.topics = topics
	p.resolved = true
}

// count adds n, which is 1 or −1, to the count of each topic.
func (s *subscriptions) count(topics []string, n int) {
	for _, topic := range topics {
		before := s.topics[topic]
		s.topics[topic] = before + n
		if before+n == 0 {
			delete(s.topics, topic)
		}
		if addedOrRemoved := before == 0 || before+n == 0; addedOrRemoved {
			s.hashStale = true
		}
	}
}

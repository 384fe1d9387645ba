package bucketrestore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// choose returns the topics that the operator wants and those of an interrupted restore, one for each name. p.from is the bucket, and
// p.to the cluster.
//
// A bucket can have several topics with one name and different ids, if a topic was deleted and created again. A topic that is
// chosen by its id gets the name, and otherwise the newest does. The plan lists the others as skipped.
func (p planner) choose(ctx context.Context) (chosen []*inventory.Topic, _ error) {
	if err := p.checkNames(); err != nil {
		return nil, err
	}
	byName, err := p.chosenByID()
	if err != nil {
		return nil, err
	}
	if err := p.addChosenByName(ctx, byName); err != nil {
		return nil, err
	}
	for _, t := range p.from.topics {
		if winner := byName[t.Name]; winner == t {
			chosen = append(chosen, t)
		} else if winner != nil {
			p.skipTopic(t, reasonSameName, fmt.Sprintf("the topic with id %v gets this name; --topics %v chooses this one instead",
				winner.ID, t.ID))
		}
	}
	return chosen, nil
}

// chosenByID returns the topics whose ids are in --topics or in an interrupted restore, by name.
func (p planner) chosenByID() (map[string]*inventory.Topic, error) {
	unfinishedIDs, _ := p.to.znodes.Unfinished()
	byName := map[string]*inventory.Topic{}
	for _, t := range p.from.topics {
		id := t.ID.String()
		if !slices.Contains(p.from.options.Topics, id) && !slices.Contains(unfinishedIDs, id) {
			continue
		}
		if other := byName[t.Name]; other != nil {
			return nil, fmt.Errorf("the topics %v and %v have the same name, %s: a cluster can take only one of them",
				other.ID, t.ID, t.Name)
		}
		byName[t.Name] = t
	}
	return byName, nil
}

// addChosenByName adds the newest topic for each name in --topics that byName lacks. Without --topics, all names are wanted.
func (p planner) addChosenByName(ctx context.Context, byName map[string]*inventory.Topic) error {
	namesakes := map[string][]*inventory.Topic{}
	for _, t := range p.from.topics {
		namesakes[t.Name] = append(namesakes[t.Name], t)
	}
	wanted := p.from.options.Topics
	for _, t := range p.from.topics {
		isWanted := len(wanted) == 0 || slices.Contains(wanted, t.Name)
		if !isWanted || byName[t.Name] != nil {
			continue
		}
		newest, err := p.newestOf(ctx, namesakes[t.Name])
		if err != nil {
			return err
		}
		byName[t.Name] = newest
	}
	return nil
}

// checkNames returns an error if the options or an interrupted restore name a topic that the bucket does not have. It also
// refuses a bucket that has one topic id under two names.
func (p planner) checkNames() error {
	names, ids := map[string]bool{}, map[string]bool{}
	for _, t := range p.from.topics {
		if ids[t.ID.String()] {
			return fmt.Errorf("%v has the topic id %v under two names, one of which is %s: check the key prefix", p.from, t.ID, t.Name)
		}
		names[t.Name] = true
		ids[t.ID.String()] = true
	}
	unfinished, _ := p.to.znodes.Unfinished()
	for _, id := range unfinished {
		if !ids[id] {
			return fmt.Errorf("an interrupted restore has begun with the topic id %s, which is not in %v: "+
				"repeat it with the same bucket", id, p.from)
		}
	}
	// Each word of --topics that is no known id must be a name, and so must each key of --partitions.
	wantedNames := slices.DeleteFunc(slices.Clone(p.from.options.Topics), func(word string) bool { return ids[word] })
	wantedNames = slices.AppendSeq(wantedNames, maps.Keys(p.from.options.Partitions))
	for _, name := range wantedNames {
		if !names[name] {
			return fmt.Errorf("there is no topic %q in %v; it has %s", name, p.from, text.List(slices.Sorted(maps.Keys(names)), 10))
		}
	}
	return nil
}

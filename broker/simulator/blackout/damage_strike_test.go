package blackout

import (
	"slices"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
)

// strike damages the victim's disk, or all disks, at a moment. It starts the brokers that it has stopped, but does not wait for them.
func (s *damageSite) strike(m moment) {
	targets := s.aim(m)
	synctest.Wait()
	s.recordCommitted(s.damaged...)
	s.interrupt(m)
	s.damage(m, targets)
	if m == beforeKill {
		time.Sleep(between(s.rnd, 1, time.Second))
		s.victim.Kill()
	}
	for _, i := range s.rnd.Perm(len(s.Nodes)) {
		if n := s.Nodes[i]; !n.HasProcess() {
			time.Sleep(between(s.rnd, 1, pick(s.rnd, 10*time.Millisecond, 4*time.Second)))
			s.Note("%s returns", n.Name())
			n.Start()
		}
	}
	for _, c := range slices.Concat(s.writers, s.readers) {
		if s.rnd.IntN(4) == 0 {
			c.anew.Store(true)
		}
	}
}

// aim returns the log directories to damage. If only settled bytes may be damaged, it waits until there are some.
func (s *damageSite) aim(m moment) map[*simulator.Node]damagetest.Target {
	nodes := []*simulator.Node{s.victim}
	if s.plan.damage.hitsAll {
		nodes = s.Nodes
	}
	s.keepVersion()
	needsSettled := s.plan.damage.hitsAll || m == whileRunning || m == beforeKill
	targets := map[*simulator.Node]damagetest.Target{}
	for _, n := range nodes {
		target := damagetest.Target{Dir: logDir, Older: s.older}
		if needsSettled {
			target.Settled = s.copyOf(n)
		}
		for tp, leader := range s.leaders() {
			if leader == n {
				target.Led = append(target.Led, tp.String())
			}
		}
		targets[n] = target
	}
	if needsSettled {
		time.Sleep(damagetest.SettleTime)
	}
	time.Sleep(between(s.rnd, 1, 2*time.Second))
	return targets
}

// copyOf copies a log directory while all brokers wait.
func (s *damageSite) copyOf(n *simulator.Node) damagetest.Version {
	synctest.Wait()
	v, err := damagetest.Copy(n.Disk, logDir)
	s.Succeeded("copy a log directory", err)
	return v
}

// interrupt ends the brokers that do not run at a moment.
func (s *damageSite) interrupt(m moment) {
	switch m {
	case whileRunning, beforeKill:
	case afterStop:
		s.stopNode(s.victim)
	case afterKill:
		s.victim.Kill()
	case afterPowerLoss:
		s.victim.PowerOffLikeLinux(s.rnd)
	case afterAllStopped:
		order := s.rnd.Perm(len(s.Nodes))
		if i := slices.Index(order, int(s.victim.ID-1)); s.rnd.IntN(2) == 0 { // the last broker is the one that the others believe
			order = append(slices.Delete(order, i, i+1), int(s.victim.ID-1))
		}
		for _, i := range order {
			s.stopNode(s.Nodes[i])
			time.Sleep(between(s.rnd, 1, 2*time.Second))
		}
	case afterAllRebooted:
		for _, n := range s.Nodes {
			n.Kill()
		}
		for _, n := range s.Nodes {
			n.Disk.WriteBackAll()
			n.Boots++
		}
	}
}

// stopNode stops a broker cleanly. Sometimes its host reboots too.
func (s *damageSite) stopNode(n *simulator.Node) {
	n.Stop()
	reboots := s.rnd.IntN(3) == 0
	if reboots {
		n.Boots++
	}
	s.Note("%s has stopped, reboot: %v", n.Name(), reboots)
}

func (s *damageSite) damage(m moment, targets map[*simulator.Node]damagetest.Target) {
	synctest.Wait()
	var nodes []*simulator.Node
	var list []damagetest.Target
	for _, n := range s.Nodes {
		if target, isHit := targets[n]; isHit {
			target.FS = n.Disk // each end of a process replaces it
			nodes = append(nodes, n)
			list = append(list, target)
		}
	}
	damages, err := damagetest.Choose(s.rnd, list...)
	if !s.Succeeded("choose a damage", err) {
		return
	}
	if s.plan.damage.harmless {
		s.Note("no damage %s", m)
		s.damagedPaths = append(s.damagedPaths, damages[0].Path) // so that the same checks run
		return
	}
	for i, d := range damages {
		s.Note("DAMAGE of %s, %s: %v", nodes[i].Name(), m, d)
		s.Succeeded("damage a disk", d.Apply())
		s.damagedPaths = append(s.damagedPaths, d.Path)
		s.noteRaise(m, d)
	}
	s.damaged = nodes
}

package process

import (
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	// usedPortsName is the file below Config.Dir that lists the freed ports, oldest first, and then the
	// reserved ports. A port is listed before its server starts, so no crash during a removal can omit it.
	usedPortsName = ".used-ports.json"
	// maxFreedPorts bounds how far freed ports push new servers from the base ports, which firewalls allow.
	maxFreedPorts = 1000
)

// candidatesLocked yields the ports in first..last. Freed ports come last, and the oldest of them first,
// because clients and Sentinels may still know them.
func (p *ports) candidatesLocked(first, last int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for n := first; n <= last; n++ {
			if !slices.Contains(p.freed, n) && !yield(n) {
				return
			}
		}
		for _, n := range p.freed {
			if first <= n && n <= last && !yield(n) {
				return
			}
		}
	}
}

// noteFreedLocked adds the ports that no server has to the freed ports.
func (p *ports) noteFreedLocked(ports []int) {
	for _, n := range ports {
		if n != 0 && !p.owned[n] && !slices.Contains(p.freed, n) {
			p.freed = append(p.freed, n)
		}
	}
	p.freed = p.freed[max(0, len(p.freed)-maxFreedPorts):]
}

func (p *ports) saveLocked() {
	if used := slices.Concat(p.freed, slices.Sorted(maps.Keys(p.owned))); len(used) > 0 {
		p.save(used)
	}
}

// openPortHistory reads the freed ports, once those of all servers are reserved. mentioned has the ports that
// Sentinels know, because an agent before data format 10 has kept no other record of them.
func (d *Driver) openPortHistory(mentioned []int) error {
	path := filepath.Join(d.cfg.Dir, usedPortsName)
	var saved []int
	if err := readJSON(path, &saved); err != nil && !isLost(err) {
		return err
	}

	d.ports.mu.Lock()
	defer d.ports.mu.Unlock()
	d.ports.noteFreedLocked(slices.Concat(saved, mentioned))
	d.ports.save = func(used []int) {
		if slices.Equal(used, saved) {
			return
		}

		// A removal must work on a full disk. The next change writes the whole list again.
		if err := writeJSON(path, used); err != nil {
			d.log.Warn("cannot record the used ports", "error", err)
			return
		}
		saved = used
	}
	d.ports.saveLocked()
	return nil
}

// knownPorts returns the ports of the servers on its own host that a Sentinel's file lists.
func (s server) knownPorts() (ports []int) {
	conf, _ := os.ReadFile(s.conf()) // an unreadable file lists none
	for line := range strings.Lines(string(conf)) {
		words := strings.Fields(line) // sentinel known-replica MASTER HOST PORT
		if len(words) < 5 || !strings.HasPrefix(words[1], "known-") || words[3] != s.Host {
			continue
		}
		if port, err := strconv.Atoi(words[4]); err == nil {
			ports = append(ports, port)
		}
	}
	return ports
}

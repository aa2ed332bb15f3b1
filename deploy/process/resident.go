package process

import (
	"fmt"
	"os"
)

// ResidentMemory returns the bytes of memory that the servers of all clusters occupy on this machine.
// It leaves out the pages of files, which they share.
func (d *Driver) ResidentMemory() (int64, error) {
	procs, err := d.scan()
	if err != nil {
		return 0, err
	}

	pages := int64(0)
	for _, same := range procs {
		for _, p := range same {
			pages += privatePages(p.PID)
		}
	}
	return pages * int64(os.Getpagesize()), nil
}

// privatePages returns 0 for a process that has ended.
func privatePages(pid int) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}

	var size, resident, shared int64
	if _, err := fmt.Sscan(string(text), &size, &resident, &shared); err != nil {
		return 0
	}
	return resident - shared
}

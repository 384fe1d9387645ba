package mounts

import (
	"os"

	"github.com/moby/sys/mountinfo"
)

// Read reads a mountinfo file. The table is empty if the file cannot be read, as on a host without /proc.
func Read(file string) (table Table) {
	in, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer in.Close()
	all, err := mountinfo.GetMountsFromReader(in, nil)
	if err != nil {
		return nil
	}
	for _, m := range all {
		table = append(table, Mount{Point: m.Mountpoint, Root: m.Root, Type: m.FSType})
	}
	return table
}

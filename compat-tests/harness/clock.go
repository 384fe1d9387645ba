package harness

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"time"
)

// wallOffset is the number of seconds from 1885 to 1970. Go's time.Now adds it to the time of the kernel.
const wallOffset = 2682288000

// ShiftClock sets the wall clock of one Go process to that of the machine plus a shift. Its monotonic clock goes on, as it does
// when somebody sets a machine's clock.
//
// Linux has no wall clock for a single process, and libfaketime does not reach Go. So ShiftClock changes wallOffset in the
// process's copy of time.Now, as a debugger would. It skips the test if the code has no such constant; it has one on amd64.
func ShiftClock(t TB, p *Process, shift time.Duration) {
	t.Helper()
	address, err := findWallOffset(fmt.Sprintf("/proc/%d/exe", p.Pid()))
	if err != nil {
		t.Skipf("a clock that jumps: %v", err)
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.Pid()), os.O_WRONLY, 0)
	if err != nil {
		t.Skipf("a clock that jumps: %v", err)
	}
	defer memory.Close()
	if _, err := memory.WriteAt(binary.LittleEndian.AppendUint32(nil, uint32(wallOffset+shift/time.Second)), address); err != nil {
		t.Skipf("a clock that jumps: %v", err)
	}
}

func findWallOffset(program string) (address int64, err error) {
	f, err := elf.Open(program)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	symbols, _ := f.Symbols()
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == "time.Now" })
	if i < 0 || f.Type != elf.ET_EXEC {
		return 0, fmt.Errorf("%s has no fixed address for time.Now", program)
	}
	now, text := symbols[i], f.Sections[symbols[i].Section]
	code, constant := make([]byte, now.Size), binary.LittleEndian.AppendUint32(nil, wallOffset)
	if _, err := text.ReadAt(code, int64(now.Value-text.Addr)); err != nil {
		return 0, err
	}
	if n := bytes.Count(code, constant); n != 1 {
		return 0, fmt.Errorf("time.Now has its constant %d times", n)
	}
	return int64(now.Value) + int64(bytes.Index(code, constant)), nil
}

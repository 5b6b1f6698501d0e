package main

import (
	"fmt"
	"os"
	"runtime/debug"

	"github.com/spf13/pflag"

	"nova/prod/daemon"
)

// memoryFlag is how much memory a process may have that serves clients.
type memoryFlag struct{ mib int64 }

func (m *memoryFlag) register(f *pflag.FlagSet) {
	f.Int64Var(&m.mib, "memory-mib", daemon.ProcessMemory>>20, "memory of the process, in MiB: clients wait, or are cut off if they are silent, before it has more")
}

// check refuses a memory in which slots of so many MiB have no room.
func (m *memoryFlag) check(slotMiB int64) error {
	if m.mib < 256 || m.mib > 1<<30 {
		return fmt.Errorf("--memory-mib is %d: give at least 256", m.mib)
	}
	if most := m.mib / 64; slotMiB > most {
		return fmt.Errorf("--slot-mib is %d, and in --memory-mib %d slots have at most %d MiB: give the process more memory, or make slots smaller", slotMiB, m.mib, most)
	}
	return nil
}

// divide is the memory as stars and sessions draw from it. Garbage is collected in time for
// the process to stay within it, unless GOMEMLIMIT says otherwise.
func (m *memoryFlag) divide() *daemon.Memory {
	limitMemory(m.mib << 20 / 4 * 3)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(300) // Each collection scans the stacks of all connections.
	}
	return daemon.NewMemory(m.mib << 20)
}

// limitMemory sets the garbage collector's soft limit, unless GOMEMLIMIT does.
func limitMemory(bytes int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(bytes)
	}
}

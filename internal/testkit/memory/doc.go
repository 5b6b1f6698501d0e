// Package memory is a api.Service without any star or store, for tests of clients and of the
// front. It keeps the whole contract of appends, reads, commands and configurations. What needs
// time to pass is left out: no record grows too old. A trimmed record is not shown any more, but
// keeps its memory.
package memory

package s2

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"
)

// MaxFencingToken is how long a fencing token may be, in bytes.
const MaxFencingToken = 36

// The names of the commands.
const (
	Fence = "fence"
	Trim  = "trim"
)

// Command is an order to the stream itself. It travels as a record with a single
// header, whose name is empty and whose value is the command's name.
type Command struct {
	Name  string // Fence or Trim
	Token string // Fence: the stream's fencing token from the next batch on
	First uint64 // Trim: the first sequence number to keep
}

// Record is the command as it is appended.
func (c Command) Record() Record {
	body := []byte(c.Token)
	if c.Name == Trim {
		body = binary.BigEndian.AppendUint64(nil, c.First)
	}
	return Record{Headers: []Header{{Value: []byte(c.Name)}}, Body: body}
}

// Command returns the command that a record carries, if it carries one.
func (r *Record) Command() (c Command, ok bool) {
	if !r.isCommand() {
		return Command{}, false
	}
	c, err := r.command()
	return c, err == nil
}

func (r *Record) isCommand() bool {
	return len(r.Headers) == 1 && len(r.Headers[0].Name) == 0
}

func (r *Record) command() (Command, error) {
	switch name := string(r.Headers[0].Value); name {
	case Fence:
		token := string(r.Body)
		return Command{Name: name, Token: token}, checkFencingToken(token)
	case Trim:
		if len(r.Body) != 8 {
			return Command{}, fmt.Errorf("the body of a trim has %d bytes: it must be a sequence number of 8 bytes, big-endian", len(r.Body))
		}
		return Command{Name: name, First: binary.BigEndian.Uint64(r.Body)}, nil
	default:
		return Command{}, fmt.Errorf("its single header has an empty name, as commands have, but %.40q is no command: use fence or trim, or name the header", name)
	}
}

func checkFencingToken(token string) error {
	if len(token) > MaxFencingToken {
		return fmt.Errorf("the fencing token has %d bytes: %d are allowed", len(token), MaxFencingToken)
	}
	if !utf8.ValidString(token) {
		return fmt.Errorf("the fencing token is not UTF-8")
	}
	return nil
}

// Position is a place in a stream.
type Position struct {
	SeqNum    uint64 `json:"seq_num"`
	Timestamp uint64 `json:"timestamp"` // milliseconds since 1970, by custom
}

// Header is a name and a value beside a record's body.
type Header struct {
	Name, Value []byte
}

// Record is what a client writes and gets back.
type Record struct {
	Headers []Header
	Body    []byte
}

// AppendRecord is a record on its way into a stream.
type AppendRecord struct {
	Timestamp *uint64 // nil: the time of arrival
	Record
}

// SequencedRecord is a record that stands in a stream.
type SequencedRecord struct {
	Position
	Record
}

// MeteredSize is a record's size as every limit of the interface counts it.
func (r *Record) MeteredSize() int {
	size := recordMetered + len(r.Body)
	for i := range r.Headers {
		size += r.Headers[i].meteredSize()
	}
	return size
}

// recordMetered is the metered size of an empty record.
const recordMetered = 8

func (h *Header) meteredSize() int { return 2 + len(h.Name) + len(h.Value) }

// check says why a record cannot be appended.
func (r *Record) check() error {
	if size := r.MeteredSize(); size > MaxBatchSize {
		return fmt.Errorf("it has %d metered bytes (8, the body, and for each header 2, its name and its value): %d are allowed", size, MaxBatchSize)
	}
	if r.isCommand() {
		_, err := r.command()
		return err
	}
	for i, h := range r.Headers {
		if len(h.Name) == 0 {
			return fmt.Errorf("header %d has an empty name: only the single header of a command may", i)
		}
	}
	// Tiny headers take twice as much room in a protobuf message as they are metered
	// at. A record full of them would end every session that comes to it.
	if size := r.protoSize(); size > maxRecordProto {
		return fmt.Errorf("its %d headers make it %d bytes long in a read session: %d are allowed, so use fewer headers", len(r.Headers), size, maxRecordProto)
	}
	return nil
}

package record

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
)

// Version is the first line of a record's text. Its number grows when the meaning of a line
// changes.
const Version = "nova-record 3"

// LastLine returns the last line of a record's text: the checksum (CRC-32C) of everything
// before it. Without it, a damaged record would be the record of another run, and might say
// that a law holds.
func LastLine(before []byte) string {
	return fmt.Sprintf("end %08x\n", crc32.Checksum(before, crc32.MakeTable(crc32.Castagnoli)))
}

// checkedBody returns a record's text without its first and last line, if both are right.
func checkedBody(text []byte) (body []byte, err error) {
	if len(text) == 0 {
		return nil, errors.New("it is empty")
	}
	first, _, _ := bytes.Cut(text, []byte("\n"))
	if err := checkVersion(string(first)); err != nil {
		return nil, err
	}
	text = bytes.TrimSpace(text) // A pasted record may lack its last newline, or have empty lines after it.
	at := bytes.LastIndexByte(text, '\n') + 1
	before, last := text[:at], string(text[at:])+"\n"
	if sum, ok := strings.CutPrefix(last, "end "); !ok || len(sum) != 9 {
		return nil, fmt.Errorf("it has no end: its last line is %s, and not one with a checksum", clipped(strings.TrimSuffix(last, "\n")))
	}
	if want := LastLine(before); last != want {
		return nil, fmt.Errorf("it is damaged, or was edited: its last line is %q, and by what comes before that it should be %q", strings.TrimSpace(last), strings.TrimSpace(want))
	}
	return before[min(len(first)+1, len(before)):], nil
}

// checkVersion refuses the first line of any other form of record.
func checkVersion(first string) error {
	if first == Version {
		return nil
	}
	name, mine, _ := strings.Cut(Version, " ")
	of, ok := strings.CutPrefix(first, name+" ")
	n, err := strconv.ParseUint(of, 10, 32)
	own, _ := strconv.ParseUint(mine, 10, 32)
	switch {
	case !ok || err != nil:
		return fmt.Errorf("it begins with %s, and not with %q", clipped(first), Version)
	case n > own:
		return fmt.Errorf("it is of a newer version, %d: this build reads %d", n, own)
	}
	return fmt.Errorf("it is of an older form, version %d, without a checksum: this build reads %d; replay it with a build of release 0.1, which is commit 22a9a43, or run its seed again to get a new one", n, own)
}

// clipped returns a line in quotes, shortened if it is long.
func clipped(s string) string {
	const most = 80
	if len(s) <= most {
		return strconv.Quote(s)
	}
	return fmt.Sprintf("%q… (%d bytes)", s[:most], len(s))
}

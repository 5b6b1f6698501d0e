package protocol

import "nova/core"

// Row is a decoded row of the metastore, with the revision at which it was read. Rev 0
// means that there is no such row.
type Row[T any] struct {
	core.Version
	Val T
	Why string // if the value does not decode: what an operator has to look at
}

// Lookup reads a row that may be absent, and decodes it. The verdict is Done when both are
// known: the row, or that there is none. It is Working while the read is in flight, Again
// when nothing definite came back, and Broken when the value does not decode.
func Lookup[T any](c *core.Call, t core.Turn, key string, decode func(string) (T, error)) (r Row[T], v core.Verdict) {
	reply, answered := c.Await(t, core.Get(key))
	if !answered {
		return r, core.Working
	}
	present, definite := reply.Found()
	if !definite {
		return r, core.Again
	}
	r.Version = reply.Row(key).Version
	if !present {
		return r, core.Done
	}
	var err error
	if r.Val, err = decode(reply.Val); err != nil {
		r.Why = Undecoded(key, err)
		return r, core.Broken
	}
	return r, core.Done
}

// Read is Lookup for a row that must stand. Without the row the verdict is Again.
func Read[T any](c *core.Call, t core.Turn, key string, decode func(string) (T, error)) (Row[T], core.Verdict) {
	r, v := Lookup(c, t, key, decode)
	if v == core.Done && r.Rev == 0 {
		t.Explain("a row that it needs is absent")
		return r, core.Again
	}
	return r, v
}

// Undecoded says of a row what an operator has to look at.
func Undecoded(key string, err error) string {
	return "row " + key + " does not decode: " + err.Error() + ": restore it"
}

package record

import (
	"fmt"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/sim"
)

// parseAsked reads a request as Asked.String writes it.
func parseAsked(words []string) (*sim.Request, error) {
	bad := fmt.Errorf("%s is no request", clipped(strings.Join(words, " ")))
	if len(words) < 2 {
		return nil, bad
	}
	n, err := strconv.ParseUint(words[0], 10, 64)
	a := &sim.Request{Serial: n, Kind: words[1]}
	if _, ok := sim.RequestKindNamed(a.Kind); err != nil || !ok {
		return nil, bad
	}
	for _, w := range words[2:] {
		k, v, _ := strings.Cut(w, "=")
		var num int64
		switch k {
		case "star":
			a.Star = v
		case "stream":
			a.Stream = v
		case "bucket":
			a.Spec.Bucket = v
		case "name":
			a.Spec.Name = v
		case "next":
			a.Successor = v
		case "key":
			a.Key = v
		case "request":
			a.Spec.Request = v
		case "uncapped":
			a.Spec.Timestamps.Uncapped = true
		case "to":
			if a.SeqNum, err = strconv.ParseUint(v, 10, 64); err != nil {
				return nil, bad
			}
		case "limit":
			a.Limit = new(uint64)
			if *a.Limit, err = strconv.ParseUint(v, 10, 64); err != nil {
				return nil, bad
			}
		case "quiet":
			a.StopsAppends = true
		case "cool":
			a.CoolDown = true
		case "force":
			a.Force = true
		case "chunk":
			c, ok := parseChunk(v)
			if !ok {
				return nil, bad
			}
			a.Chunks = append(a.Chunks, c)
		default:
			if num, err = strconv.ParseInt(v, 10, 64); err != nil || num < 0 && k != "max-age" {
				return nil, bad
			}
			switch k {
			case "class":
				if num > int64(core.Classes) || num == int64(core.Classes) && a.Kind != sim.AskCreate.String() {
					return nil, bad
				}
				a.Spec.Class, a.Class = core.Class(num), core.Class(num)
			case "max-age":
				a.Spec.MaxAge = core.Ms(num)
			case "on-empty":
				a.Spec.DeleteOnEmpty = core.Ms(num)
			case "change":
				a.Spec.Change = serve.Settings(num)
			case "cipher":
				a.Spec.Cipher = format.Cipher(num)
			case "stamps":
				a.Spec.Timestamps.Mode = format.TimestampMode(num)
			case "strays":
				a.Strays = int(num)
			case "hold":
				a.HoldFor = core.Ms(num)
			case "part":
				a.Part = int(num)
			case "lift":
				a.FollowUpAfter = core.Ms(num)
			case "lift-serial":
				a.FollowUpSerial = uint64(num)
			default:
				return nil, bad
			}
		}
	}
	return a, nil
}
